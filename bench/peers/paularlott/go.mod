module quern.bench/paularlott

go 1.26.0

require github.com/paularlott/gossip v0.21.0
