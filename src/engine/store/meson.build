layer_deps = [dep_xxhash, dep_zstd]
layer_dirs = ['backup', 'body', 'changes', 'common', 'core', 'entries', 'index', 'index/private', 'journal', 'open', 'salvage', 'tool', 'transfer', 'view']
