layer_sources += files(
  'folder_expiry.c',
  'quota_warnings.c',
  'renewal.c',
)
