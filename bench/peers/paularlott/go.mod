module quern.bench/paularlott

go 1.27

require github.com/paularlott/gossip v0.21.0
