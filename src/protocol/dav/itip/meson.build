layer_sources += files(
  'schedule_job.c',
)
