layer_dirs = ['receive', 'send']
