layer_sources += files(
  'dovecot_auth.c',
  'probe_address.c',
  'socketmap.c',
)
