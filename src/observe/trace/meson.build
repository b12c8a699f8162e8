layer_sources += files(
  'postfix_log.c',
  'trace.c',
  'trace_files.c',
  'trace_header.c',
  'trace_line.c',
  'trace_search.c',
  'trace_sender.c',
)
layer_deps = [dep_idn2]
