layer_sources += files(
  'folder_expiry.c',
  'open_renames.c',
  'quota_warnings.c',
  'renewal.c',
)
