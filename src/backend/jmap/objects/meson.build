layer_sources += files(
  'jmap_quota.c',
  'jmap_sieve_script.c',
  'jmap_type.c',
  'objects_handlers.c',
  'type_query.c',
  'type_records.c',
  'type_set.c',
)
