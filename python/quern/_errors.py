"""The exceptions of a call. The class says whether the handler has run."""


class Error(Exception):
    """A failed call."""

    def __init__(self, code: str, message: str, *, status: int | None = None, field: str = "", reason: str = "") -> None:
        super().__init__(code, message)
        self.code = code  # such as "FAILED_PRECONDITION"
        self.message = message
        self.status = status  # of HTTP; None if no response came
        self.field = field  # the path of a wrong field, such as "lines[2].count"
        self.reason = reason  # finer than the code, such as "storage_unavailable"
        self.call = ""  # such as "cart/alice/Add"
        self.idempotency_key: str | None = None

    def __str__(self) -> str:
        return ": ".join(part for part in (self.call, self.code, self.message) if part)


class NotRun(Error):
    """The handler has saved and sent nothing, in any attempt of this call."""


class OutcomeUnknown(Error):
    """The handler may have run, or may still run."""


class HandlerError(Error):
    """The handler has run and has returned this error."""


class BadReply(Error):
    """The call has succeeded, but its reply or an event does not fit the type that the caller named."""
