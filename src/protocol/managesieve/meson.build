layer_sources += files(
  'managesieve_command.c',
  'managesieve_wire.c',
)
