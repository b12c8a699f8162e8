layer_sources += files(
  'dovecot_auth.c',
  'policy_request.c',
  'socketmap.c',
  'srs.c',
)
layer_deps += [dep_ssl]
