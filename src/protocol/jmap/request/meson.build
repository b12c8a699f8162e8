layer_sources += files(
  'jmap_method.c',
  'jmap_pointer.c',
  'jmap_request.c',
  'jmap_request_parse.c',
)
