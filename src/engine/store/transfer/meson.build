layer_sources += files(
  'parcel_mailbox.c',
  'parcel_source.c',
  'parcel_target.c',
  'store_checkpoint.c',
  'store_compact.c',
  'store_incoming.c',
  'store_transfer.c',
)
