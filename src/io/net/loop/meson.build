layer_sources += files(
  'fair_load.c',
  'fair_queue.c',
  'file_watch.c',
  'loop.c',
  'loop_group.c',
  'loop_slice.c',
  'loop_wait.c',
  'loop_watch.c',
  'pool.c',
  'timed_request.c',
)
