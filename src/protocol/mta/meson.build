layer_sources += files(
  'dovecot_auth.c',
  'socketmap.c',
)
