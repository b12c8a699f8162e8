layer_sources += files(
  'admission_advice.c',
  'admission_checks.c',
  'admission_conf.c',
  'admission_list.c',
  'admission_settings.c',
  'cmd_cyrus.c',
  'cmd_cyrus_end.c',
  'site_cyrus.c',
)
