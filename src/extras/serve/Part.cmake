# The HTTP server and its web UI. They show what the other optional parts have.
cairn_module(extras/serve WITHOUT cli USES ${jansson})
target_include_directories(cairn_extras_serve SYSTEM PRIVATE ${CAIRN_MICROHTTPD_INCLUDE_DIRS})
cairn_embed_page(serve extras/serve/page Embed.cmake)
target_link_libraries(cairn_command PRIVATE PkgConfig::CAIRN_MICROHTTPD)
