layer_sources += files(
  'fe_domain_status.c',
  'fe_dovecot_auth.c',
  'fe_map_addresses.c',
  'fe_map_authors.c',
  'fe_map_dane.c',
  'fe_map_dkim.c',
  'fe_map_verdict.c',
  'fe_mta.c',
  'fe_send_as.c',
  'fe_socketmap.c',
  'fe_srs.c',
  'smtp_sessions.c',
)
