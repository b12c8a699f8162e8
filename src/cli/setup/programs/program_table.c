/* program_table.c - one row for each program that setup configures beside Postfix. */
#include "program_clamav.h"
#include "site_address.h"
#include "site_files.h"

#define RSPAMD_DIR "/etc/rspamd/"
#define RSPAMD_TMPFILES "/etc/tmpfiles.d/roost-filter.conf"

/* For a program that has a file of Rspamd's among its own. */
static bool restart_rspamd_too(struct setup *s, const struct site_program *p, struct fault *why)
{
	return !setup_unit_is_marked(s, p->unit) || setup_unit_mark(s, "rspamd", why);
}

static bool reload_units(struct setup *s, const struct site_program *p, struct fault *why)
{
	return !setup_unit_is_marked(s, p->unit) ||
	       setup_run(s, SETUP_ARGS("systemctl", "daemon-reload"), NULL, why) != NULL;
}

/* The running Rspamd continues if it could not start with the site's files. */
static bool check_rspamd_settings(struct setup *s, const struct site_program *p, struct fault *why)
{
	bool has_settings = false;

	for (const char *const *path = site_files_installed(s); *path != NULL; path++)
		has_settings |= site_files_is_rspamds(*path);
	if (!has_settings || !setup_unit_is_marked(s, p->unit))
		return true;
	return setup_run(s, SETUP_ARGS("rspamadm", "configtest"), NULL, why) != NULL;
}

static bool prepare_rspamd(struct setup *s, const struct site_program *p, struct fault *why)
{
	if (!check_rspamd_settings(s, p, why))
		return false;
	return setup_run(s, SETUP_ARGS("systemd-tmpfiles", "--create", RSPAMD_TMPFILES), NULL, why) != NULL &&
	       reload_units(s, p, why);
}

/* clang-format off */
const struct site_program site_programs[] = {
	{ .name = "Unbound", .executable = "unbound", .packages = "unbound", .unit = "unbound",
	  .loss = "Outgoing mail does not obey DANE, and block lists may refuse this host's resolver.",
	  .files = PROGRAM_FILES({ "unbound.settings", "/etc/unbound/unbound.conf.d/roost.conf", NULL },
	                         { "rspamd-resolver.conf", RSPAMD_DIR "roost.d/resolver.inc", NULL }),
	  .check = "unbound 127.0.0.1:53", .prepare = restart_rspamd_too },
	{ .name = "The MTA-STS resolver", .executable = "mta-sts-daemon", .packages = "postfix-mta-sts-resolver",
	  .unit = "postfix-mta-sts-resolver", .loss = "Outgoing mail does not obey MTA-STS.",
	  .files = PROGRAM_FILES(
		{ "mta-sts.settings", "/etc/systemd/system/postfix-mta-sts-resolver.service.d/roost.conf", NULL }),
	  .prepare = reload_units, .address = "127.0.0.1:8461", .check = "mta-sts 127.0.0.1:8461" },
	{ .name = "Redis", .executable = "redis-server", .packages = "redis-server", .unit = "redis-server@roost",
	  .loss = "The spam filter cannot learn from the users' Junk folders.",
	  .files = PROGRAM_FILES({ "redis.settings", "/etc/redis/redis-roost.conf", NULL },
	                         { "rspamd-redis-unit.conf", "/etc/systemd/system/rspamd.service.d/roost-redis.conf", NULL },
	                         { "rspamd-classifier-bayes.conf", RSPAMD_DIR "local.d/classifier-bayes.conf", NULL },
	                         { "rspamd-state.lua", RSPAMD_DIR "roost.d/state.lua", NULL },
	                         { "rspamd-probe.lua", RSPAMD_DIR "roost.d/probe.lua", NULL }),
	  .check = "redis /run/redis-roost/redis.sock", .prepare = restart_rspamd_too },
	{ .name = "ClamAV", .unit = CLAMAV_UNIT, .files = PROGRAM_FILES({ CLAMAV_FILE, CLAMAV_FILE_PATH, NULL }),
	  .is_planned = clamav_is_planned, .start = clamav_start, .check = "clamav " CLAMAV_SOCKET },
	{ .name = "Rspamd", .executable = "rspamd", .packages = "rspamd", .unit = "rspamd", .tested_versions = "3.4 3.12",
	  .loss = "Spam and forged mail reach the users, From is not checked, and outgoing mail is not signed with the domains' keys.",
	  .files = PROGRAM_FILES(
		{ "rspamd-tmpfiles.conf", RSPAMD_TMPFILES, NULL },
		{ "rspamd-options.conf", RSPAMD_DIR "local.d/options.inc", NULL },
		{ "rspamd-statistics-group.conf", RSPAMD_DIR "local.d/statistics_group.conf", NULL },
		{ "rspamd-worker-controller.conf", RSPAMD_DIR "local.d/worker-controller.inc", NULL },
		{ "rspamd-worker-normal.conf", RSPAMD_DIR "local.d/worker-normal.inc", NULL },
		{ "rspamd-worker-proxy.conf", RSPAMD_DIR "local.d/worker-proxy.inc", NULL },
		{ "rspamd-headers-group.conf", RSPAMD_DIR "local.d/headers_group.conf", NULL },
		{ "rspamd-aliases.conf", RSPAMD_DIR "local.d/aliases.conf", NULL },
		{ "rspamd-arc.conf", RSPAMD_DIR "local.d/arc.conf", NULL },
		{ "rspamd-asn.conf", RSPAMD_DIR "local.d/asn.conf", NULL },
		{ "rspamd-dkim.conf", RSPAMD_DIR "local.d/dkim.conf", NULL },
		{ "rspamd-dkim-signing.conf", RSPAMD_DIR "local.d/dkim_signing.conf", NULL },
		{ "rspamd-signing.lua", RSPAMD_DIR "roost.d/signing.lua", NULL },
		{ "rspamd-forwarding.lua", RSPAMD_DIR "roost.d/forwarding.lua", NULL },
		{ "rspamd-load.lua", RSPAMD_DIR "local.d/rspamd.lua", NULL },
		{ "rspamd-roost.lua", RSPAMD_DIR "lua/roost.lua", NULL },
		{ "rspamd-bayes.lua", RSPAMD_DIR "lua/roost-bayes.lua", NULL },
		{ "rspamd-verdict.lua", RSPAMD_DIR "lua/roost-verdict.lua", NULL },
		{ "rspamd-folding.lua", RSPAMD_DIR "lua/roost-folding.lua", NULL },
		{ "rspamd-footer.lua", RSPAMD_DIR "lua/roost-footer.lua", NULL },
		{ "rspamd-long-lines.lua", RSPAMD_DIR "roost.d/long-lines.lua", NULL },
		{ "rspamd-attachments.lua", RSPAMD_DIR "roost.d/attachments.lua", NULL },
		{ "rspamd-viruses.lua", RSPAMD_DIR "roost.d/viruses.lua", NULL },
		{ "rspamd-resent.lua", RSPAMD_DIR "roost.d/resent.lua", NULL },
		{ "rspamd-incoming.lua", RSPAMD_DIR "roost.d/incoming.lua", NULL }),
	  .prepare = prepare_rspamd, .address = "127.0.0.1:11332", .check = "rspamd 127.0.0.1:11332" },
	{ .name = "PHP", .executable = "php-fpm@PHP@", .packages = WEBMAIL_PACKAGES, .unit = "php@PHP@-fpm",
	  .loss = "Webmail does not work.",
	  .files = PROGRAM_FILES(
		{ "php-pool.settings", "/etc/php/@PHP@/fpm/pool.d/roost-webmail.conf", NULL },
		{ "roundcube-config.php", "/etc/roundcube/roost/config.inc.php", "www-data" },
		{ WEBMAIL_KEY_FILE, WEBMAIL_KEY_PATH, "www-data" },
		{ "roundcube-book.php", WEBMAIL_PLUGIN_DIR "book.php", NULL },
		{ "roundcube-cache.php", WEBMAIL_PLUGIN_DIR "cache.php", NULL },
		{ "roundcube-card.php", WEBMAIL_PLUGIN_DIR "card.php", NULL },
		{ "roundcube-carry-over.php", WEBMAIL_PLUGIN_DIR "carry-over.php", NULL },
		{ "roundcube-colleagues.php", WEBMAIL_PLUGIN_DIR "colleagues.php", NULL },
		{ "roundcube-contacts.php", WEBMAIL_PLUGIN_DIR "contacts.php", NULL },
		{ "roundcube-data.php", WEBMAIL_PLUGIN_DIR "data.php", NULL },
		{ "roundcube-dav.php", WEBMAIL_PLUGIN_DIR "dav.php", NULL },
		{ "roundcube-expire.php", WEBMAIL_PLUGIN_DIR "expire.php", NULL },
		{ "roundcube-merge.php", WEBMAIL_PLUGIN_DIR "merge.php", NULL },
		{ "roundcube-resolve.php", WEBMAIL_PLUGIN_DIR "resolve.php", NULL },
		{ "roundcube-send-as.php", WEBMAIL_PLUGIN_DIR "send-as.php", NULL },
		{ "roundcube-untrusted.php", WEBMAIL_PLUGIN_DIR "untrusted.php", NULL },
		{ "roundcube-store.php", WEBMAIL_PLUGIN_DIR "store.php", NULL },
		{ "roundcube-gc-unit.conf", "/etc/systemd/system/roundcube-gc.service.d/roost.conf", NULL },
		/* This is last, because running processes load it immediately, and it needs the others. */
		{ "roundcube-plugin.php", WEBMAIL_PLUGIN_DIR "roost.php", NULL }),
	  .is_planned = webmail_is_planned, .prepare = reload_units, .check = "php " SETUP_WEBMAIL_STATUS "/ping" },
	{ .name = "nginx", .executable = "nginx", .packages = WEBMAIL_PACKAGES, .unit = "nginx",
	  .loss = "Webmail, the account page, JMAP and DAV cannot be reached.",
	  .files = PROGRAM_FILES({ WEBMAIL_FILE, "/etc/nginx/conf.d/roost.conf", NULL },
	                         { "nginx-hosts.settings", WEBMAIL_HOSTS_PATH, "root" },
	                         { "nginx-php.settings", "/etc/nginx/snippets/roost-php.conf", NULL },
	                         { "nginx-https.settings", "/etc/nginx/snippets/roost-https.conf", NULL },
	                         { "nginx-proxy.settings", "/etc/nginx/snippets/roost-proxy.conf", NULL }),
	  .is_planned = webmail_is_planned, .prepare = webmail_prepare_nginx, .address = SETUP_WEBMAIL_STATUS,
	  .check = "nginx " SETUP_WEBMAIL_STATUS "/" },
	{ .name = "keepalived", .executable = "keepalived", .packages = "keepalived", .unit = "keepalived",
	  .loss = "This host cannot hold the service address.",
	  .files = PROGRAM_FILES({ ADDRESS_SETTINGS_FILE, ADDRESS_SETTINGS_PATH, NULL },
	                         { ADDRESS_HOOK_FILE, ADDRESS_HOOK_PATH, "root" },
	                         { "keepalived.settings", ADDRESS_KEEPALIVED_PATH, NULL },
	                         { "keepalived-unit.conf", ADDRESS_DROP_IN_PATH, NULL }),
	  .is_planned = site_address_is_planned, .file_text = site_address_file_text, .prepare = site_address_prepare,
	  .address = ADDRESS_REPORT_LISTEN, .check = "service-address " ADDRESS_REPORT_LISTEN },
	{ 0 },
};
/* clang-format on */
