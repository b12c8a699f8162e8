layer_sources += files(
  'import_scripts.c',
  'script_files.c',
  'script_forecast.c',
  'script_server.c',
  'script_target.c',
  'script_text.c',
)
