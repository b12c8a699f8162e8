layer_sources += files(
  'lookup_rules.c',
  'older_daemons.c',
  'role_settings.c',
  'setting_digests.c',
)
