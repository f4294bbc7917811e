module quern.bench/go_channels

go 1.27
