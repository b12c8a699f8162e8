layer_sources += files(
  'api_change.c',
  'api_command.c',
  'api_error.c',
  'api_input.c',
  'api_names.c',
  'api_openapi.c',
  'api_page.c',
  'api_permit.c',
  'api_request.c',
  'api_routes.c',
  'api_schema.c',
  'api_spawner.c',
  'api_worker.c',
)
layer_deps = [dep_jansson, dep_ssl, dep_utf8proc, dep_qrencode]
layer_dirs = ['routes']
