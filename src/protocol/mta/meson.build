layer_sources += files(
  'dovecot_auth.c',
  'policy_request.c',
  'socketmap.c',
  'srs.c',
  'target_address.c',
)
layer_deps += [dep_ssl]
