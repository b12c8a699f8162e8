layer_sources += files(
  'fe_dovecot_auth.c',
  'fe_mta.c',
  'fe_socketmap.c',
)
