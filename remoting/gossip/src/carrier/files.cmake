list(APPEND hdrs include/quern/gossip/transport_options.h)
list(APPEND srcs
    src/carrier/address_book.cc
    src/carrier/datagram_path.cc
    src/carrier/dialler.cc
    src/carrier/expansion.cc
    src/carrier/link_frame.cc
    src/carrier/link_pool.cc
    src/carrier/link_switch.cc
    src/carrier/member_address.cc
    src/carrier/network_carrier.cc
    src/carrier/own_network.cc
    src/carrier/peer_link.cc
    src/carrier/transport_options.cc)
