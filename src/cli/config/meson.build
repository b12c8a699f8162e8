layer_sources += files(
  'cmd_config.c',
  'cmd_config_confirm.c',
  'config_files.c',
)
