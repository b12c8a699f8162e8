layer_sources += files(
  'email_facts.c',
  'email_filter.c',
  'email_lookup.c',
  'email_match.c',
  'email_order.c',
  'email_query.c',
  'email_query_changes.c',
  'email_search.c',
  'email_sort.c',
  'search_handlers.c',
  'search_snippet.c',
)
