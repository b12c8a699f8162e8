layer_sources += files(
  'account_placer.c',
  'fe_accounts_part.c',
  'fe_recheck.c',
  'frontend_sources.c',
)
