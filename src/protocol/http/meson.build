layer_sources += files(
  'api_message.c',
  'http_head.c',
  'http_message.c',
  'http_parser.c',
  'http_selection.c',
  'http_url.c',
)
