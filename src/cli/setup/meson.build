layer_sources += files(
  'cmd_config.c',
  'cmd_setup.c',
  'config_files.c',
  'setup_ask.c',
  'setup_certificates.c',
  'setup_configs.c',
  'setup_folder.c',
  'setup_install.c',
  'setup_mupdates.c',
  'setup_plan.c',
  'setup_secrets.c',
  'setup_writers.c',
)
