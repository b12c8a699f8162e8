layer_sources += files(
  'roles_files.c',
  'roles_plan.c',
  'roles_units.c',
  'site_backups.c',
  'site_copy.c',
  'site_growth.c',
  'site_ipv6.c',
  'site_merge.c',
  'site_preview.c',
  'site_resolver.c',
  'site_smarthost.c',
)
