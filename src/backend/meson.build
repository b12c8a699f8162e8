layer_sources += files(
  'backend.c',
  'backend_assembly.c',
  'backend_config.c',
  'backend_driver.c',
  'backend_status.c',
  'job_search.c',
  'partition_search.c',
  'wind_down.c',
)
