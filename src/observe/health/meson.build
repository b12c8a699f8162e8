layer_sources += files(
  'health.c',
  'health_archive.c',
  'health_facts.c',
  'health_figures.c',
  'health_report.c',
  'health_words.c',
  'judge_accounts.c',
  'judge_buckets.c',
  'judge_files.c',
  'judge_hosts.c',
  'judge_queue.c',
  'judge_mail_path.c',
  'judge_routes.c',
  'judge_servers.c',
  'judge_site.c',
  'judge_slow_members.c',
)
layer_deps = [dep_jansson]
