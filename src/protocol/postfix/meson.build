layer_sources += files(
  'milter.c',
  'postfix_file.c',
  'postfix_ident.c',
  'queue_request.c',
)
