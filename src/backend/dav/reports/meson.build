layer_sources += files(
  'dav_report.c',
  'report_expand.c',
  'report_free_busy.c',
  'report_multiget.c',
  'report_query.c',
  'report_resources.c',
  'report_sync.c',
)
