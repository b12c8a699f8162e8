layer_sources += files(
  'push_state.c',
  'web_push.c',
  'websocket.c',
)
layer_deps += [dep_ssl]
