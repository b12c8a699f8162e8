layer_sources += files(
  'account_placer.c',
  'capabilities.c',
  'capabilities_merge.c',
  'frontend.c',
  'frontend_moves.c',
  'frontend_names.c',
  'frontend_sources.c',
  'frontend_status.c',
  'locations.c',
  'locations_choose.c',
  'locations_grants.c',
  'locations_site.c',
  'locations_sync.c',
  'locations_update.c',
  'probe.c',
  'reach.c',
)
layer_dirs = ['imap', 'imap/operations', 'link', 'lmtp', 'managesieve', 'mta', 'pop3']
