layer_sources += files(
  'backend.c',
  'backend_config.c',
  'backend_driver.c',
  'backend_status.c',
  'background_rows.c',
  'call_tables.c',
  'job_search.c',
  'partition_search.c',
  'wind_down.c',
)
