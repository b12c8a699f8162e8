layer_sources += files(
  'trace.c',
  'trace_files.c',
  'trace_header.c',
  'trace_line.c',
  'trace_search.c',
)
