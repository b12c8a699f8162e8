layer_sources += files(
  'cmd_queue_copies.c',
  'copy_calls.c',
  'copy_control.c',
  'copy_format.c',
  'copy_history.c',
  'copy_keeper.c',
  'copy_listing.c',
  'copy_milter.c',
  'copy_proof.c',
  'copy_service.c',
  'copy_spool.c',
  'copy_takeover.c',
)
