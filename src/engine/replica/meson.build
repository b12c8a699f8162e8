layer_sources += files(
  'ahead.c',
  'ballot.c',
  'history.c',
  'message.c',
  'on_directory.c',
  'on_local.c',
  'on_peer.c',
  'on_tick.c',
  'partition_run.c',
  'replica.c',
  'resume.c',
  'roll_call.c',
)
