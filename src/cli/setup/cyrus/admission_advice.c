/* admission_advice.c - writes a folder for each Cyrus backend and one for the frontends, and prints what changes there.
 */
#include <stdio.h>
#include <string.h>

#include "cyrus_admission.h"
#include "cluster.h"
#include "file.h"
#include "setup_apply.h"
#include "site_hosts.h"
#include "words.h"

#define FOLDER_AT_CYRUS "/etc/cyrus-roost"

struct cyrus_advice {
	const struct admission *admission;
	struct setup *setup;
	const char *directory_password, *backend_password;
	struct buffer text;
};

/* A value with a port shows that Cyrus's hosts lack the service in /etc/services. */
static void add_directory_lines(struct cyrus_advice *c, const char *account)
{
	const struct setup *s = c->setup;
	const bool has_port = strchr(admission_conf_value(c->admission, "mupdate_server"), ':') != NULL;

	buffer_addf(&c->text, "mupdate_server: %s", s->mupdates.at[0]);
	if (has_port)
		buffer_addf(&c->text, ":%u", HOST_MUPDATE_PORT);
	buffer_addf(&c->text, "\nmupdate_authname: %s\nmupdate_password: %s\n", account, c->directory_password);
	if (admission_conf_value(c->admission, "mupdate_username") != NULL)
		buffer_addf(&c->text, "mupdate_username: %s\n", account);
	buffer_addf(&c->text, "# Otherwise Cyrus passes recipients on as USER@internal.\ndefaultdomain: %s\n",
	            s->domain);
	buffer_add_str(&c->text, "# Otherwise Cyrus skips TLS, and the site refuses its logins.\n");
	for (size_t i = 0; i < s->hosts.count; i++)
		buffer_addf(&c->text, "%s_mechs: PLAIN\n", admission_key_prefix(c->admission, s->hosts.at[i]));
}

static void add_admins_line(struct cyrus_advice *c)
{
	const char *const needed[] = { c->admission->account, SETUP_COMMAND_ACCOUNT };
	const struct bytes present = bytes_of(admission_conf_value(c->admission, "admins"));

	buffer_addf(&c->text, "admins:%s%.*s", present.n > 0 ? " " : "", BYTES_FMT(present));
	for (size_t i = 0; i < sizeof(needed) / sizeof(needed[0]); i++) {
		if (!words_have(present, bytes_of(needed[i])))
			buffer_addf(&c->text, " %s", needed[i]);
	}
	buffer_add_u8(&c->text, '\n');
}

static void add_backend_lines(struct cyrus_advice *c, const char *server)
{
	const struct admission *a = c->admission;
	const struct setup *s = c->setup;

	add_directory_lines(c, server);
	buffer_add_str(&c->text, "# Otherwise any login creates an INBOX here.\nautocreate_quota: -1\n");
	buffer_add_str(&c->text, "# For moves in both directions.\nallowusermoves: yes\n");
	add_admins_line(c);
	buffer_addf(&c->text, "proxy_authname: %s\nproxy_password: %s\n", a->account, a->password);
	for (size_t i = 0; i < s->hosts.count; i++)
		buffer_addf(&c->text, "%s_password: %s\n", admission_key_prefix(a, s->hosts.at[i]),
		            c->backend_password);
}

/* The keys of a channel do not clash with those for the backend's own replica. Its switches must be numbers. */
static bool add_move_lines(struct cyrus_advice *c, struct fault *why)
{
	const char *server = c->setup->servers.at[0];
	const struct services *master;
	struct cluster cluster;

	if (!cluster_read(c->admission->args->config, &cluster, why))
		return false;
	master = cluster_connected_master(&cluster, bytes_of(server));
	if (master != NULL)
		buffer_addf(
			&c->text,
			"# For `sync_client -C " FOLDER_AT_CYRUS "/move.conf -n move`.\n@include: /etc/imapd.conf\n"
			"# The master of %s, when this file was written.\nmove_sync_host: %s\nmove_sync_try_imap: 1\n"
			"move_sync_authname: %s\nmove_sync_password: %s\n",
			server, master->at[SERVICE_IMAP], c->admission->account, c->backend_password);
	cluster_fini(&cluster);
	return master != NULL || fault_set(why, FAULT_TRANSIENT, "%s has no master; repeat this command", server);
}

static bool write_cyrus_file(struct cyrus_advice *c, const char *folder, const char *name, struct fault *why)
{
	const char *dir = arena_printf(&c->setup->arena, CYRUS_FOLDERS "/%s", folder);

	if (!file_make_dirs(dir, 0700, why))
		return false;
	if (!file_replace(arena_printf(&c->setup->arena, "%s/%s", dir, name), buffer_bytes(&c->text), 0600, why))
		return false;
	buffer_clear(&c->text);
	return true;
}

static void print_cyrus_lines(const struct cyrus_advice *c, const char *folder)
{
	(void)printf("\n" CYRUS_FOLDERS "/%s/site.conf:\n", folder);
	for (struct bytes rest = buffer_bytes(&c->text); rest.n > 0;) {
		const struct bytes line = bytes_cut(&rest, '\n'), key = bytes_sub(line, 0, bytes_find(line, ':'));

		if (bytes_ends(key, BYTES_LIT("_password")))
			(void)printf("    %.*s: (in the file)\n", BYTES_FMT(key));
		else
			(void)printf("    %.*s\n", BYTES_FMT(line));
	}
}

static bool write_cyrus_folders(struct cyrus_advice *c, struct fault *why)
{
	const struct setup_list *servers = site_cyrus_servers(c->setup);

	for (size_t i = 0; i < servers->count; i++) {
		add_backend_lines(c, servers->at[i]);
		print_cyrus_lines(c, servers->at[i]);
		if (!write_cyrus_file(c, servers->at[i], "site.conf", why))
			return false;
		if (!add_move_lines(c, why) || !write_cyrus_file(c, servers->at[i], "move.conf", why))
			return false;
	}
	if (servers->count == 0 || site_settings_value(c->setup, "cyrus_hosts") == NULL) {
		(void)printf(
			"\nwarning: without --frontend, Cyrus's frontends cannot follow the site, and miss all new folders\n");
		return true;
	}
	add_directory_lines(c, servers->at[0]);
	print_cyrus_lines(c, "frontends");
	return write_cyrus_file(c, "frontends", "site.conf", why);
}

bool admission_advise(const struct admission *a, struct setup *s, struct fault *why)
{
	struct cyrus_advice c = { .admission = a, .setup = s };
	bool is_written;

	c.directory_password = site_cyrus_password(s, CYRUS_DIRECTORY_PASSWORD, why);
	c.backend_password = site_cyrus_password(s, CYRUS_BACKEND_PASSWORD, why);
	if (c.directory_password == NULL || c.backend_password == NULL)
		return false;
	(void)printf("\nCyrus is admitted. These lines must replace those of the same keys in its imapd.conf.\n");
	is_written = write_cyrus_folders(&c, why);
	buffer_fini(&c.text);
	if (is_written)
		(void)printf("\nCopy each folder to " FOLDER_AT_CYRUS
		             " on its hosts, and continue with step 3 of migration.md.\n");
	return is_written;
}
