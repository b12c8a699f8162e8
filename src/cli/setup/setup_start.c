/* setup_start.c - installs a host's folder and starts everything in it. All checks that are possible beforehand come
 * before the first change, and a run that has failed is completed by the next. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "clock.h"
#include "program_clamav.h"
#include "program_settings.h"
#include "setup_copies.h"
#include "site_address.h"
#include "site_programs.h"
#include "site_roles.h"
#include "site_setup.h"
#include "words.h"

/* A site of 0.3.0 signs with OpenDKIM, and continues to do so until it has Rspamd. Without an envelope sender, OpenDKIM
 * would sign for any domain that the header names; the prepended field keeps it from signing. */
#define OPENDKIM_UNIT "roost-dkim"
#define OPENDKIM_SETTINGS \
	"\noutgoing_milters = $filter_milter inet:127.0.0.1:2528%s\n" \
	"null_sender_check = check_sender_access inline:{{<> = PREPEND X-Roost-Redirected-By: <>}}\n"

struct host_start {
	struct setup_folder folder;
	struct setup_daemon daemons[SETUP_HOST_MEMBERS_MAX + 3]; /* in the order in which they start */
	size_t count;
	bool has_etcd;
	bool replaces_opendkim;
	const char *missing;          /* the warnings about missing or untested programs */
	struct postfix_plan *postfix; /* NULL: the folder has no settings for it */
};

bool setup_can_start(struct setup *s, struct fault *why)
{
	if (geteuid() != 0)
		return fault_set(why, FAULT_CLIENT, "only root can install and start the daemons; run this with sudo");
	if (access("/run/systemd/system", F_OK) != 0)
		return fault_set(why, FAULT_OPERATOR, "systemd is not running; use a host that has it");
	if (strcmp(installed_dir(), INSTALLED_DIR) != 0)
		return fault_set(why, FAULT_CLIENT, "the units read " INSTALLED_DIR "; unset ROOST_CONFIG_DIR");
	return setup_run(s, SETUP_ARGS("systemctl", "cat", "roost-backup@.timer"), NULL, NULL) != NULL ||
	       fault_set(why, FAULT_OPERATOR, "Roost's systemd units are missing; install the package");
}

bool setup_has_postfix(struct setup *s, struct fault *why)
{
	return setup_find_program(s, "postconf") != NULL ||
	       fault_set(why, FAULT_OPERATOR,
	                 "Postfix is not installed; run `apt-get install postfix`, and choose \"Internet Site\"");
}

static bool add_host_daemon(struct setup *s, struct host_start *h, const struct installed_file *c,
                            const struct setup_file *file, struct fault *why)
{
	struct setup_daemon *d = &h->daemons[h->count];

	if (h->count == sizeof(h->daemons) / sizeof(*d))
		return fault_set(why, FAULT_LIMIT, "a host has at most %d members", SETUP_HOST_MEMBERS_MAX);
	d->unit = setup_unit_of(s, c);
	d->role = c->role;
	d->path = arena_printf(&s->arena, "%s/%s", h->folder.path, file->name);
	if ((d->config = setup_file_config(s, &h->folder, file, why)) == NULL)
		return false;
	d->needs_restart = setup_needs_restart(s, &h->folder, file, c->role);
	for (const struct setup_daemon *other = h->daemons; other < d; other++)
		d->inherits_ports |= other->needs_restart;
	h->has_etcd |= config_is_set(d->config, "etcd_member");
	h->count++;
	d->stays_stopped = s->follows && setup_unit_is_stopped(s, d->unit) && file->action != SETUP_NEW &&
	                   !setup_unit_is_marked(s, d->unit);
	return d->stays_stopped || setup_daemon_examine(s, d, why);
}

static bool examine_mail_programs(struct setup *s, struct host_start *h, struct fault *why)
{
	const struct setup_file *file = setup_folder_find(&h->folder, SETUP_POSTFIX_FILE);
	const char *domain, *public_name;
	struct bytes settings, own;

	if (file == NULL || h->count == 0)
		return true;
	domain = config_string(h->daemons[h->count - 1].config, "defaultdomain");
	public_name = config_string(h->daemons[h->count - 1].config, "public_name");
	if (domain == NULL || public_name == NULL)
		return fault_set(why, FAULT_CLIENT, "frontend.conf needs defaultdomain and public_name for Postfix");
	if (!setup_has_postfix(s, why) || !site_smarthost_check(&h->folder, why) ||
	    !setup_file_outcome(s, &h->folder, file, &settings, why) ||
	    !program_settings_of_postfix(s, &h->folder, &own, why))
		return false;
	if (setup_unit_is(s, "is-enabled", OPENDKIM_UNIT)) {
		h->replaces_opendkim = setup_find_program(s, "rspamd") != NULL;
		if (!h->replaces_opendkim)
			settings = bytes_of(arena_printf(&s->arena, "%.*s" OPENDKIM_SETTINGS, BYTES_FMT(settings),
			                                 bytes_search(settings, BYTES_LIT("$copy_milter")) < settings.n
			                                         ? " $copy_milter"
			                                         : ""));
	}
	settings = bytes_of(arena_printf(&s->arena, "%s%.*s\n%.*s",
	                                 site_ipv6_settings(s, h->daemons[h->count - 1].config), BYTES_FMT(settings),
	                                 BYTES_FMT(own)));
	return (h->postfix = setup_postfix_plan(s, settings, h->daemons[h->count - 1].config, why)) != NULL;
}

static bool examine_host(struct setup *s, struct host_start *h, const char *from, struct fault *why)
{
	const struct setup_file *file = h->folder.files;
	struct installed_file *c;

	if (!clamav_check_packages(s, from, why))
		return false;
	if ((setup_exists(arena_printf(&s->arena, "%s/" WEBMAIL_FILE, from)) && !webmail_check_packages(s, why)) ||
	    !site_address_check_host(s, from, why) || !setup_install_prepare(s, from, &h->folder, &c, &h->missing, why))
		return false;
	for (; c != NULL; c = c->next, file++) {
		if (strcmp(c->role, "admin") != 0 && !add_host_daemon(s, h, c, file, why))
			return false;
	}
	if (h->has_etcd && setup_find_program(s, "etcd") == NULL)
		return fault_set(why, FAULT_OPERATOR,
		                 "etcd is not installed; run `systemctl mask etcd` and `apt-get install etcd-server`");
	return examine_mail_programs(s, h, why);
}

static bool install_host_files(struct setup *s, const struct host_start *h, struct fault *why)
{
	for (size_t i = 0; i < h->count; i++) {
		if ((h->daemons[i].needs_restart || (!h->daemons[i].was_active && !h->daemons[i].stays_stopped)) &&
		    !setup_unit_mark(s, h->daemons[i].unit, why))
			return false;
	}
	if (h->has_etcd && setup_is_updated(s, &h->folder, "ca.pem") && !setup_unit_mark(s, "roost-etcd", why))
		return false;
	if (setup_gets_account(s, &h->folder, "queue") && !setup_unit_mark(s, "roost-queue", why))
		return false;
	if (setup_is_new(&h->folder, SETUP_POSTFIX_FILE) && !setup_unit_mark_for_start(s, "postfix", why))
		return false;
	return setup_copies_mark(s, &h->folder, why) && programs_mark(s, &h->folder, why) &&
	       roles_lend_users(s, &h->folder, why) && setup_install_write(s, &h->folder, why) &&
	       programs_list(s, &h->folder, why) &&
	       setup_run(s, SETUP_ARGS("roost", "config", "check"), NULL, why) != NULL;
}

/* Clients that connected before the reload still need OpenDKIM. The pattern is an open connection at port 2528. */
static void await_opendkim_clients(struct setup *s)
{
	const uint64_t end = clock_mono_ms() + s->wait_s * 1000;

	(void)printf(OPENDKIM_UNIT ": waiting up to %" PRIu64 " seconds for its last clients\n", s->wait_s);
	while (setup_run(s, SETUP_ARGS("grep", "-q", ":09E0 [0-9A-F:]* 01 ", "/proc/net/tcp"), NULL, NULL) != NULL) {
		if (!setup_pause_until(end)) {
			(void)printf(
				"warning: some SMTP clients still use OpenDKIM. They get temporary errors until they reconnect.\n");
			return;
		}
	}
}

/* The operator's own settings may still name its port, and all outgoing mail would then be deferred. */
static bool retire_opendkim(struct setup *s, struct fault *why)
{
	const char *used = setup_run(s, SETUP_ARGS("postconf", "-nx"), NULL, why);

	if (used == NULL)
		return false;
	if (strstr(used, "127.0.0.1:2528") != NULL) {
		(void)printf("warning: your settings of Postfix still use OpenDKIM, which also signs forwarded mail. "
		             "Remove inet:127.0.0.1:2528 from them, and repeat this command.\n");
		return true;
	}
	await_opendkim_clients(s);
	if (setup_run(s, SETUP_ARGS("systemctl", "disable", "--now", OPENDKIM_UNIT), NULL, why) == NULL)
		return false;
	(void)printf(OPENDKIM_UNIT ": stopped and disabled, because Rspamd signs now\n");
	return true;
}

/* A new frontend moves the ports of all other daemons up by one place, so the last member must give way first. */
static const struct setup_daemon *daemon_to_start(const struct host_start *h, size_t i)
{
	size_t first = 0, end = h->count;

	while (first < end && strcmp(h->daemons[first].role, "backend") != 0)
		first++;
	while (first < end && strcmp(h->daemons[end - 1].role, "backend") != 0)
		end--;
	return &h->daemons[i >= first && i < end ? first + end - 1 - i : i];
}

/* The operator may have changed either limit. For Postfix, 0 means that there is none. */
static void compare_size_limits(struct setup *s, const struct config *frontend)
{
	const char *text = setup_run(s, SETUP_ARGS("postconf", "-xh", "message_size_limit"), NULL, NULL);
	const uint64_t own = config_number(frontend, "maxmessagesize");
	uint64_t limit;

	if (bytes_to_u64(bytes_of(text), UINT64_MAX, &limit) && (limit == 0 || limit > own))
		(void)printf("warning: Postfix accepts larger messages (message_size_limit = %s) than Roost "
		             "(maxmessagesize: %" PRIu64 "), so they are bounced. `roost config set maxmessagesize` "
		             "sets both.\n",
		             text, own);
}

static void compare_delimiters(struct setup *s, const struct config *frontend)
{
	const char *text = setup_run(s, SETUP_ARGS("postconf", "-xh", "recipient_delimiter"), NULL, NULL);
	const char *own = config_string(frontend, "recipient_delimiter");

	if (text != NULL && text[strspn(text, own)] != '\0')
		(void)printf("warning: Postfix has recipient_delimiter = %s, but Roost accepts details only after %s. "
		             "`roost config set recipient_delimiter` sets both.\n",
		             text, own);
}

/* A maintenance has stopped it. It cannot get the ports from a frontend that runs. */
static bool restore_frontend_socket(struct setup *s, struct fault *why)
{
	const char *action = setup_unit_is(s, "is-active", "roost-frontend") ? "enable" : "start";

	return !setup_unit_is_marked(s, SETUP_FRONTEND_SOCKET) ||
	       (setup_unit_start(s, action, SETUP_FRONTEND_SOCKET, why) &&
	        setup_unit_unmark(s, SETUP_FRONTEND_SOCKET, why));
}

/* etcd reads its CA only when it starts. */
static bool start_host_units(struct setup *s, const struct host_start *h, struct fault *why)
{
	/* The two share a directory, which changes its owner when the first one starts. */
	if (h->has_etcd && roles_unit_changes_account(s, "roost-etcd") &&
	    !(setup_unit_mark_for_start(s, "roost-etcd", why) &&
	      setup_run(s, SETUP_ARGS("systemctl", "stop", "roost-mupdate", "roost-etcd"), NULL, why) != NULL))
		return false;
	if (h->has_etcd &&
	    !(setup_unit_refresh(s, setup_unit_is_marked(s, "roost-etcd") ? "restart" : "start", "roost-etcd", why) &&
	      setup_unit_unmark(s, "roost-etcd", why)))
		return false;
	if (h->postfix != NULL &&
	    !(setup_unit_refresh(s, setup_unit_is_marked(s, "roost-queue") ? "restart" : "start", "roost-queue", why) &&
	      setup_unit_unmark(s, "roost-queue", why)))
		return false;
	if (!restore_frontend_socket(s, why))
		return false;
	for (size_t i = 0; i < h->count; i++) {
		if (!daemon_to_start(h, i)->stays_stopped && !setup_daemon_start(s, daemon_to_start(h, i), why))
			return false;
	}
	if (!roles_reclaim_users(s, &h->folder, why))
		return false;
	(void)fputs(h->missing, stdout);
	if (h->postfix == NULL)
		return true;
	if (!programs_start(s, &h->folder, why) || !setup_copies_start(s, why) ||
	    !setup_postfix_apply(s, h->postfix, why))
		return false;
	compare_size_limits(s, h->daemons[h->count - 1].config);
	compare_delimiters(s, h->daemons[h->count - 1].config);
	return !h->replaces_opendkim || retire_opendkim(s, why);
}

/* Add those of REST that do not answer. Its words are HOST, HOST:PORT or NAME=HOST:PORT. */
static void find_silent_peers(struct setup *s, struct bytes rest, struct setup_list *asked, const char **silent)
{
	struct bytes word;

	while (words_next(&rest, &word) && asked->count < SETUP_LIST_MAX) {
		const char *address;

		if (bytes_find(word, '=') < word.n)
			word = bytes_from(word, bytes_find(word, '=') + 1);
		address = arena_str(&s->arena, word);
		if (bytes_find(word, ':') == word.n || bytes_ends(word, BYTES_LIT("]")))
			address = arena_printf(&s->arena, "%s:3905", address);
		if (setup_list_has(asked, address))
			continue;
		asked->at[asked->count++] = address;
		if (!setup_answers(address, NULL))
			*silent = arena_printf(&s->arena, "%s %s", *silent, address);
	}
}

/* The addresses of other daemons that this host needs, and that do not answer. */
static const char *silent_peers(struct setup *s, const struct host_start *h)
{
	struct setup_list asked = { 0 };
	const char *silent = "";

	for (const struct setup_daemon *d = h->daemons; d < h->daemons + h->count; d++) {
		find_silent_peers(s, config_words(d->config, "mupdate_server"), &asked, &silent);
		find_silent_peers(s, config_words(d->config, "sync_peers"), &asked, &silent);
	}
	if (h->has_etcd) { /* mupdate.conf does not name the other mupdate servers */
		struct config *admin = config_read(INSTALLED_DIR "/admin.conf", &(struct fault){ 0 });

		if (admin != NULL)
			find_silent_peers(s, config_words(admin, "mupdate_server"), &asked, &silent);
		config_free(&admin);
	}
	return silent;
}

/* A daemon that served before must serve again. A new one cannot do so before the hosts that it needs have joined. */
static bool await_host(struct setup *s, const struct host_start *h, struct fault *why)
{
	const char *silent = silent_peers(s, h);

	for (const struct setup_daemon *d = h->daemons; d < h->daemons + h->count; d++) {
		if (s->follows && !(d->was_ready && d->needs_restart))
			continue; /* the next host needs only what this one has interrupted */
		if (!d->was_ready && !setup_exists(arena_printf(&s->arena, "%s/private/converted", s->dir)) &&
		    bytes_equal_str(bytes_of(config_string(d->config, "directory_conversion")), "target"))
			(void)printf("%s: waits for `roost mupdate convert`\n", d->unit);
		else if (!d->was_ready && silent[0] != '\0')
			(void)printf("%s: waits for other hosts\n", d->unit);
		else if (setup_daemon_await(s, d, why))
			(void)printf("%s: ready\n", d->unit);
		else
			return false;
	}
	if (silent[0] != '\0' && !s->changes_hosts)
		(void)printf("No answer yet from%s. If these hosts have joined, check the firewall.\n", silent);
	return true;
}

static void preview_host(struct setup *s, const struct host_start *h)
{
	(void)printf("Setup would make these changes on this host:\n\n");
	site_preview_folder(s, &h->folder);
	if (h->postfix != NULL)
		setup_postfix_preview(s, h->postfix);
	if (h->replaces_opendkim)
		(void)printf(OPENDKIM_UNIT ": stop\n");
	for (const struct setup_daemon *d = h->daemons; d < h->daemons + h->count; d++)
		(void)printf("%s: %s\n", d->unit, d->needs_restart ? "restart" : d->was_active ? "reload" : "start");
	(void)fputs(h->missing, stdout);
}

/* The hook may stop the mupdate server, or request its restart. */
static bool call_before_install(struct setup *s, struct host_start *h, struct fault *why)
{
	if (s->before_install == NULL)
		return true;
	if (!s->before_install(s, why))
		return false;
	for (struct setup_daemon *d = h->daemons; d < h->daemons + h->count; d++) {
		if (strcmp(d->role, "mupdate") != 0)
			continue;
		d->was_active = setup_unit_is(s, "is-active", d->unit);
		d->needs_restart = d->was_active && (d->needs_restart || setup_unit_is_marked(s, d->unit));
		d->stays_stopped &= !setup_unit_is_marked(s, d->unit);
	}
	return true;
}

bool setup_start(struct setup *s, const char *from, struct fault *why)
{
	struct host_start h = { 0 };

	programs_follow_upgrades(s);
	if (!examine_host(s, &h, from, why))
		return false;
	if (s->is_dry_run) {
		preview_host(s, &h);
		return true;
	}
	if (!call_before_install(s, &h, why))
		return false;
	s->has_begun_install = true;
	if (!install_host_files(s, &h, why) || !site_address_retire(s, &h.folder, why))
		return false;
	if (!clamav_retire(s, &h.folder, why))
		return false;
	site_public_install(s, &h.folder);
	if (!start_host_units(s, &h, why) || !site_public_schedule(s, &h.folder, why))
		return false;
	if (s->awaits_nothing)
		return true;
	if (!await_host(s, &h, why))
		return false;
	webmail_carry_over(s, &h.folder);
	return s->after_start == NULL || s->after_start(s, why);
}
