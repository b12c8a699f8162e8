layer_sources += files(
  'job_queue.c',
)
