-- From `roost setup`: loads Roost's rules. Put rules of your own into /etc/rspamd/rspamd.local.lua.

local rspamd_util = require 'rspamd_util'

local files = rspamd_util.glob(rspamd_paths.LOCAL_CONFDIR .. '/roost.d/*.lua')
table.sort(files)
for _, file in ipairs(files) do
  dofile(file)
end
