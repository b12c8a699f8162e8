layer_sources += files(
  'acl.c',
  'acl_words.c',
  'collection_rights.c',
  'list_pattern.c',
  'mailbox_access.c',
  'names.c',
  'names_deleted.c',
  'names_encoding.c',
  'names_escape.c',
  'names_fuzzy.c',
  'names_spelling.c',
  'names_user.c',
  'names_utf8.c',
  'probe_address.c',
  'special_use.c',
)
layer_deps = [dep_utf8proc, dep_idn2]
