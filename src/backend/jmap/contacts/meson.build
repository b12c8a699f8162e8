layer_sources += files(
  'address_book.c',
  'contact_blob.c',
  'contact_get.c',
  'contact_index.c',
  'contact_query.c',
  'contact_set.c',
  'contacts_handlers.c',
)
