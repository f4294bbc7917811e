list(APPEND hdrs include/quern/gossip/gossip.h include/quern/gossip/options.h include/quern/gossip/internal/extension.h
            include/quern/gossip/internal/hosted_gossip.h include/quern/gossip/internal/wait.h)
list(APPEND srcs src/node/engine.cc src/node/extensions.cc src/node/gossip.cc src/node/hosted_gossip.cc src/node/lifecycle.cc
            src/node/own_io.cc)
