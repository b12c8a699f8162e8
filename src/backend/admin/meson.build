layer_sources += files(
  'user_data_call.c',
  'user_jobs_news.c',
  'user_jobs_run.c',
  'user_usage_call.c',
)
