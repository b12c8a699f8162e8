layer_sources += files(
  'blob_download.c',
  'blob_get.c',
  'blob_lookup.c',
  'blob_upload.c',
  'email_get.c',
  'email_parse.c',
  'jmap_blob.c',
  'jmap_body.c',
  'reading_handlers.c',
  'upload_expiry.c',
  'upload_store.c',
)
