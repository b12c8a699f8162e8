# The pages, which frontends serve from the executable (frontend/web/fe_web_pages.c).
web_files = files(
  'shared/api.js',
  'shared/dialog.js',
  'shared/dom.js',
  'shared/form.js',
  'shared/format.js',
  'shared/icon.svg',
  'shared/icons.js',
  'shared/list.js',
  'shared/load.js',
  'shared/notice.js',
  'shared/session.js',
  'shared/shell.js',
  'shared/style.css',
  'shared/widgets.js',
)
web_files_c = custom_target(input: web_files, output: 'web_files.c', capture: true,
  command: [embed_files, 'web_files', 'web', '@INPUT@'])
dep_web_files = declare_dependency(link_with: static_library('roost_web', web_files_c, include_directories: '../base'))
