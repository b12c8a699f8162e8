layer_sources += files(
  'deleted_users_call.c',
  'domain_data_call.c',
  'queue_copy_calls.c',
  'readmit_call.c',
  'script_forecast_call.c',
  'user_data_call.c',
  'user_jobs_news.c',
  'user_jobs_run.c',
  'user_usage_call.c',
)
