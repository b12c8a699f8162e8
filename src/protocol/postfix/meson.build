layer_sources += files(
  'postfix_file.c',
  'postfix_ident.c',
  'queue_request.c',
)
