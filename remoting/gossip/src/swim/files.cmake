list(APPEND srcs
    src/swim/admission.cc
    src/swim/departure.cc
    src/swim/disseminator.cc
    src/swim/member_table.cc
    src/swim/membership.cc
    src/swim/metadata_fetcher.cc
    src/swim/prober.cc
    src/swim/reconnector.cc
    src/swim/records.cc
    src/swim/suspicions.cc
    src/swim/synchronizer.cc
    src/swim/view.cc)
