layer_sources += files(
  'admin_pages.c',
  'admin_port.c',
  'copy_port.c',
  'trace_http.c',
  'trace_legacy.c',
  'trace_port.c',
)
