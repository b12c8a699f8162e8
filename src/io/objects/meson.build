layer_sources += files(
  'keyring.c',
  'object_batch.c',
  'object_directory.c',
  'object_store.c',
  'public_seal.c',
  's3_bucket.c',
  's3_call.c',
  's3_delete.c',
  's3_error.c',
  's3_multipart.c',
  's3_settings.c',
  's3_sign.c',
  's3_versions.c',
  's3_xml.c',
  'seal.c',
  'transfer_queue.c',
)
layer_deps = [dep_ssl, dep_expat, dep_xxhash]
