layer_sources += files(
  'fe_postfix_log.c',
  'fe_queue.c',
  'fe_queue_holds.c',
)
