layer_sources += files(
  'lookup_rules.c',
  'role_settings.c',
  'setting_digests.c',
)
