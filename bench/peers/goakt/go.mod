module quern/bench/goakt

go 1.27

// The version of the peer is not pinned: the driver takes this program ready-made (bench/README.md).
require quern/bench/harness v0.0.0

replace quern/bench/harness => ../go_harness
