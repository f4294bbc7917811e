# quern: the command line tool of the project.

# tools: what all commands share, and keys and certificates.
quern_cc_library(
  NAME tools
  INCLUDE ..
  HDRS
    client/endpoint.h
    client/http.h
    client/limits.h
    client/local_nodes.h
    client/node_choice.h
    command_line.h
    commands.h
    files.h
    output/terminal.h
    output/text.h
    output/text_table.h
    region_argument.h
    secrets/certificate_folder.h
    secrets/deployment_secrets.h
    secrets/key_file.h
  SRCS
    client/endpoint.cc
    client/http.cc
    client/local_nodes.cc
    client/node_choice.cc
    command_line.cc
    files.cc
    output/terminal.cc
    output/text.cc
    output/text_table.cc
    region_argument.cc
    secrets/certificate_folder.cc
    secrets/certificates.cc
    secrets/deployment_secrets.cc
    secrets/key_file.cc
    secrets/keys.cc
  DEPS quern::cluster quern::remoting quern::support_tls OpenSSL::Crypto
  PRIVATE_DEPS absl::str_format absl::strings absl::time Boost::headers CLI11::CLI11 quern::support quern::support_http
  COLD INTERNAL)
quern_unit(quern_tools command_line command_line)
target_include_directories(quern_tools PUBLIC ${PROJECT_SOURCE_DIR}/remoting/src)  # the format of key files

# The provider for NATS compiles Boost.JSON, too, and a program can have only one copy.
if(TARGET quern_control_plane_nats)
  target_link_libraries(quern_tools PRIVATE quern::control_plane_nats)
else()
  target_sources(quern_tools PRIVATE json.cc)
endif()

# `quern new --service` writes these files of the shop.
set(shop README.md api.h ../shop/embed.cmake front.h kinds.h main.cc order.h ../shop/page.html product.h provider.h refund.h shop_test.cc wallet.h)
list(TRANSFORM shop PREPEND ${PROJECT_SOURCE_DIR}/samples/market/)
set(shop_files ${CMAKE_CURRENT_BINARY_DIR}/shop_files.cc)
add_custom_command(
  OUTPUT ${shop_files}
  COMMAND ${CMAKE_COMMAND} -Doutput=${shop_files} "-Dfiles=$<JOIN:${shop},|>" -P ${CMAKE_CURRENT_SOURCE_DIR}/project/embed.cmake
  DEPENDS project/embed.cmake ${shop}
  VERBATIM)

# tools_commands: the commands that talk to a cluster, `new`, the completion and the man page.
quern_cc_library(
  NAME tools_commands
  INCLUDE ..
  HDRS
    client/admin_client.h
    help/bash_line.h
    help/help_page.h
    help/live_names.h
    operate/datacenters.h
    operate/local_bench.h
    operate/message_body.h
    operate/name_checks.h
    operate/output_option.h
    operate/session.h
    operate/verdict.h
    project/deploy_folder.h
    project/deployment.h
    project/host_list.h
    project/project_files.h
  SRCS
    client/admin_client.cc
    help/bash_line.cc
    help/completion.cc
    help/help_page.cc
    help/live_names.cc
    help/manual.cc
    operate/accept_loss.cc
    operate/add_layouts.cc
    operate/bench.cc
    operate/check.cc
    operate/config.cc
    operate/datacenters.cc
    operate/diagnosis.cc
    operate/dismiss.cc
    operate/down.cc
    operate/drop_subscription.cc
    operate/end_grain.cc
    operate/erase.cc
    operate/free_grain.cc
    operate/lists.cc
    operate/local_bench.cc
    operate/message_body.cc
    operate/messages.cc
    operate/name_checks.cc
    operate/parked.cc
    operate/session.cc
    operate/state.cc
    operate/steering.cc
    operate/top.cc
    operate/verdict.cc
    operate/workflows.cc
    project/deploy.cc
    project/deploy_folder.cc
    project/deployment.cc
    project/host_list.cc
    project/new.cc
    project/project_files.cc
    ${shop_files}
  DEPS quern::tools quern::admin_proto
  PRIVATE_DEPS quern::node absl::str_format absl::strings absl::time Boost::headers quern::support
  COLD INTERNAL)
quern_unit(quern_tools_commands project project/)

add_subdirectory(dev)
add_subdirectory(replicas)
add_subdirectory(backup)
add_subdirectory(repair)

# Another project may have a target named quern.
quern_cc_binary(NAME quern_tool SRCS main.cc DEPS quern::tools_backup quern::tools_commands quern::tools_dev quern::tools_repair quern::tools_replicas)
set_target_properties(quern_tool PROPERTIES OUTPUT_NAME quern)
if(QUERN_INSTALL)
  install(TARGETS quern_tool RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
endif()

# The program prints its own man page and completions, unless it is built for another machine.
if(QUERN_INSTALL AND (NOT CMAKE_CROSSCOMPILING OR CMAKE_CROSSCOMPILING_EMULATOR))
  add_custom_command(
    TARGET quern_tool POST_BUILD
    COMMAND quern_tool manual > quern.1
    COMMAND gzip -9nf quern.1
    COMMAND quern_tool completion bash > quern.bash
    COMMAND quern_tool completion zsh > _quern
    COMMAND quern_tool completion fish > quern.fish
    BYPRODUCTS quern.1.gz quern.bash _quern quern.fish)
  set(made ${CMAKE_CURRENT_BINARY_DIR})
  install(FILES ${made}/quern.1.gz DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
  install(FILES ${made}/quern.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME quern)
  install(FILES ${made}/_quern DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/site-functions)
  install(FILES ${made}/quern.fish DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d)
endif()
