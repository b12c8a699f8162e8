layer_sources += files(
  'login_channel.c',
  'login_wire.c',
)
