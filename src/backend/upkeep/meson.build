layer_sources += files(
  'folder_expiry.c',
  'quota_warnings.c',
  'upkeep.c',
)
