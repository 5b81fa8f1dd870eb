find_package(Boost 1.81 REQUIRED COMPONENTS json)
find_package(OpenSSL REQUIRED)

# The protocol and its bytes, without sockets, disk, clock or threads: what the simulation drives.
add_library(kvhost_leader_follower_protocol STATIC
  protocol/applier.cpp protocol/candidate.cpp protocol/checkpoint_receiver.cpp protocol/entry.cpp
  protocol/follower.cpp protocol/formation.cpp protocol/handover.cpp protocol/hard_state.cpp
  protocol/leader.cpp protocol/log_tail.cpp protocol/member_changes.cpp protocol/members.cpp
  protocol/peers.cpp protocol/read_rounds.cpp protocol/replica.cpp protocol/replica_log.cpp
  protocol/replicator.cpp protocol/requests.cpp protocol/roles.cpp protocol/storage.cpp
  protocol/voter.cpp protocol/common_base.cpp protocol/host_contact.cpp
  wire/checksum.cpp wire/frame.cpp wire/hello.cpp wire/message_codec.cpp wire/outbox.cpp)
kvhost_unity(kvhost_leader_follower_protocol)
target_include_directories(kvhost_leader_follower_protocol PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_compile_options(kvhost_leader_follower_protocol
  PRIVATE $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-gnu-unique>)
target_link_libraries(kvhost_leader_follower_protocol PUBLIC kvhost::sdk PRIVATE kvhost_warnings)

# Everything but the entry function, so that tests run nodes in process.
add_library(kvhost_leader_follower_node STATIC
  asio.cpp leader_follower.cpp
  node/apply_driver.cpp node/cluster_commands.cpp node/cluster_form.cpp node/cluster_life.cpp
  node/cluster_node.cpp node/cluster_status.cpp node/journal_driver.cpp node/link.cpp node/mesh.cpp
  node/options.cpp node/peer_filter.cpp node/plain_stream.cpp node/tls_stream.cpp node/transfers.cpp
  node/connector.cpp node/erasure_driver.cpp node/stored_log.cpp node/work_thread.cpp)
kvhost_unity(kvhost_leader_follower_node)
target_compile_definitions(kvhost_leader_follower_node PUBLIC
  BOOST_ASIO_SEPARATE_COMPILATION BOOST_ASIO_NO_DEPRECATED)
# One library's unique symbols must not tie it to another's (see kvhost_add_plugin).
target_compile_options(kvhost_leader_follower_node
  PRIVATE $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-gnu-unique>)
target_link_libraries(kvhost_leader_follower_node
  PUBLIC kvhost::sdk kvhost_leader_follower_protocol Boost::headers Boost::json OpenSSL::SSL
         OpenSSL::Crypto Threads::Threads
  PRIVATE kvhost_warnings)

kvhost_add_plugin(leader-follower SOURCES plugin.cpp
  LIBRARIES kvhost_leader_follower_node kvhost_warnings)
