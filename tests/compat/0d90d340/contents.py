"""What the stores in data/ hold."""

ODD = "account/a/b.c é"
KEYS = range(1, 41)  # ODD has paid each of these amounts to till/side, under the key pay-AMOUNT
SLOW = range(300)  # each has two unconfirmed payments for till/main: 1 cent that is applied, and 10 that are not
QUICK = range(20)  # each has paid 100 cents to till/main afterwards, which has asked it to close its stream
STAMPS = {f"source é {number}": number for number in range(1, 301)}
FAR_REMINDERS = {f"far-{number}": f"{2110 + number % 9}-01-01T00:00:00Z" for number in range(70)}  # more than one page
