/* path_programs.c - asks each program a question in its own protocol, because one that hangs still accepts
 * connections. No question changes anything, and only that for the root zone can leave the host. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "path_private.h"
#include "version.h"

#define MILTER_OFFER "\0\0\0\15O\0\0\0\6\0\0\1\377\0\37\377\377" /* version 6, with all actions and options */
#define DNS_QUERY_FOR_LOCALHOST "\0\33RP\1\0\0\1\0\0\0\0\0\0\11localhost\0\0\1\0\1"
/* Its SOA record, with the flag AD. Unbound needs the root servers for any mail to or from another site. */
#define DNS_QUERY_FOR_ROOT "\0\21RP\1\40\0\1\0\0\0\0\0\0\0\0\6\0\1"
#define DNS_FLAG_AD 0x20
/* The resolver looks up no policy for an address. */
#define MTA_STS_QUERY "19:postfix [127.0.0.1],"
#define POLICY_QUERY "request=smtpd_access_policy\nprotocol_state=EHLO\npolicy_context=submission\n\n"

static void fail_check(struct path_check *c, const char *why)
{
	(void)snprintf(c->why, sizeof(c->why), "%s", why);
}

static void note_smtp_line(void *arg, struct bytes line)
{
	path_size_note_line(arg, line);
	((struct path_check *)arg)->is_listening = true;
}

static bool is_check_cancelled(void *arg)
{
	return path_is_stopping(((struct path_check *)arg)->path);
}

/* NULL: the check has failed. Postfix has whichever certificate the operator has given it, so that is not verified. */
static struct client_stream *open_program(struct path_check *c, const char *scheme)
{
	const uint64_t timeout_ms = c->timeout_ms, began_ms = clock_mono_ms();
	const char *name = config_string(c->path->fe->config, "public_name");
	char *address = must_printf("%.*s", (int)strcspn(c->address, "/"), c->address);
	const struct client_stream_options options = { .scheme = scheme,
		                                       .address = address,
		                                       .helo_name = name != NULL ? name : "localhost",
		                                       .is_plain = true,
		                                       .tls = { .is_unverified = true },
		                                       .open_timeout_ms = timeout_ms,
		                                       .idle_timeout_ms = timeout_ms,
		                                       .is_cancelled = is_check_cancelled,
		                                       .on_opening_line = note_smtp_line,
		                                       .arg = c };
	struct client_stream *s = client_stream_new(&options);

	free(address);
	client_stream_set_deadline(s, began_ms + timeout_ms);
	if (client_stream_open(s, NULL))
		return s;
	c->is_listening = c->is_listening || clock_mono_ms() - began_ms > timeout_ms / 2;
	fail_check(c, client_stream_error(s));
	client_stream_free(&s);
	return NULL;
}

/* The leader has the same timeout, and follows no other check. */
static void await_leader(const struct path_check *c)
{
	struct mail_path *p = c->path;

	(void)pthread_mutex_lock(&p->lock);
	while (!c->leader->has_ended && !c->leader->probe.is_submitted)
		(void)pthread_cond_wait(&p->changed, &p->lock);
	(void)pthread_mutex_unlock(&p->lock);
}

/* Both ways use the same queue, maps and milters, so this one would get the same reply. */
static void send_probe_after_leader(struct path_check *c, struct client_stream *s)
{
	if (c->leader != NULL) {
		await_leader(c);
		if (c->leader->probe.has_system_fault) {
			(void)snprintf(c->probe.why, sizeof(c->probe.why), "%s", c->leader->probe.why);
			return;
		}
		client_stream_set_deadline(s, clock_mono_ms() + c->timeout_ms);
	}
	path_probe_send(c->path, s, &c->probe);
}

/* A port for users asks the policy service before it greets. */
static bool has_failed_leader(struct path_check *c)
{
	if (c->leader == NULL || c->program->way != PATH_NO_PROBE)
		return false;
	await_leader(c);
	if (c->leader->why[0] == '\0')
		return false;
	c->is_listening = true;
	fail_check(c, c->leader->why);
	return true;
}

static void check_postfix_port(struct path_check *c, const char *scheme)
{
	struct client_stream *s = has_failed_leader(c) ? NULL : open_program(c, scheme);
	struct bytes reply;

	if (s == NULL)
		return;
	if (c->program->way != PATH_NO_PROBE)
		send_probe_after_leader(c, s);
	client_stream_set_deadline(s, clock_mono_ms() + 1000);
	if (client_stream_write(s, BYTES_LIT("QUIT\r\n"), NULL))
		(void)client_stream_peek(s, &reply, NULL);
	client_stream_free(&s);
}

static void check_smtp(struct path_check *c)
{
	check_postfix_port(c, "smtp");
}

static void check_smtps(struct path_check *c)
{
	check_postfix_port(c, "smtps");
}

/* Send QUESTION, and read the first SIZE bytes of the reply. False: the check has failed. */
static bool ask_program(struct path_check *c, struct bytes question, uint8_t *reply_r, size_t size)
{
	struct client_stream *s = open_program(c, "http");
	bool ok = s != NULL && client_stream_write(s, question, NULL);
	struct bytes input;

	for (size_t n = 0; ok && n < size && (ok = client_stream_peek(s, &input, NULL)); n++) {
		reply_r[n] = input.p[0];
		client_stream_consume(s, 1);
	}
	if (s != NULL && !ok)
		fail_check(c, client_stream_error(s));
	client_stream_free(&s);
	return ok;
}

static void check_milter(struct path_check *c)
{
	uint8_t reply[5];

	if (ask_program(c, BYTES_LIT(MILTER_OFFER), reply, sizeof(reply)) && reply[4] != 'O')
		fail_check(c, "its reply is not that of a milter");
}

static void check_resolver(struct path_check *c)
{
	uint8_t reply[6]; /* the length, the id and the flags */

	if (ask_program(c, BYTES_LIT(DNS_QUERY_FOR_LOCALHOST), reply, sizeof(reply)) &&
	    (reply[2] != 'R' || reply[3] != 'P' || (reply[5] & 0x0f) != 0))
		fail_check(c, "it does not resolve localhost");
}

static void check_root_zone(struct path_check *c)
{
	uint8_t reply[6]; /* as above */

	c->is_listening = true; /* the port is Unbound's */
	if (!ask_program(c, BYTES_LIT(DNS_QUERY_FOR_ROOT), reply, sizeof(reply)))
		return;
	if ((reply[5] & 0x0f) != 0)
		fail_check(c, "Unbound gets no valid answer for the root zone");
	else if ((reply[5] & DNS_FLAG_AD) == 0)
		fail_check(c, "Unbound does not validate DNSSEC");
}

static void check_mta_sts(struct path_check *c)
{
	uint8_t reply[10]; /* "9:NOTFOUND" */

	if (ask_program(c, BYTES_LIT(MTA_STS_QUERY), reply, sizeof(reply)) &&
	    !bytes_ends(bytes_make(reply, sizeof(reply)), BYTES_LIT(":NOTFOUND")))
		fail_check(c, "it does not answer a lookup as expected");
}

static void check_policy_service(struct path_check *c)
{
	uint8_t reply[12];

	if (ask_program(c, BYTES_LIT(POLICY_QUERY), reply, sizeof(reply)) &&
	    !bytes_equal_str(bytes_make(reply, sizeof(reply)), "action=DUNNO"))
		fail_check(c, "its reply is not that of a policy service");
}

static void check_web_page(struct path_check *c)
{
	const size_t slash = strcspn(c->address, "/");
	char *request = must_printf("GET %s HTTP/1.0\r\nHost: %.*s\r\nUser-Agent: %s\r\n\r\n",
	                            c->address[slash] != '\0' ? c->address + slash : "/", (int)slash, c->address,
	                            roost_user_agent);
	uint8_t reply[12]; /* "HTTP/1.1 200" */

	c->is_listening = true; /* PHP has no port of its own here */
	if (ask_program(c, bytes_of(request), reply, sizeof(reply)) && reply[9] != '2')
		(void)snprintf(c->why, sizeof(c->why), "the HTTP status is %.3s", (const char *)reply + 9);
	free(request);
}

/* `roost setup watch-address` sends one line. */
static void check_service_address(struct path_check *c)
{
	struct client_stream *s = open_program(c, "http");
	struct bytes line;

	if (s == NULL || !client_stream_peek(s, &line, NULL))
		fail_check(c, "keepalived or roost-address does not run");
	else if (!bytes_equal_str(bytes_trim(line), "ok"))
		(void)snprintf(c->why, sizeof(c->why), "%.*s", BYTES_FMT(bytes_trim(line)));
	client_stream_free(&s);
}

static const struct path_program path_programs[] = {
	{ "smtp", "Postfix", check_smtp, .way = PATH_INCOMING, .waits_on = { "rspamd" }, .follows = "site-smtp" },
	{ "site-smtp", "Postfix", check_smtp, .way = PATH_OUTGOING, .waits_on = { "rspamd" } },
	{ "submission", "Postfix", check_smtp, .waits_on = { "rspamd", "policy" }, .follows = "policy" },
	{ "submissions", "Postfix", check_smtps, .waits_on = { "rspamd", "policy" }, .follows = "policy" },
	{ "policy", "The policy service", check_policy_service, .carries_probes = false },
	{ "rspamd", "Rspamd", check_milter, .carries_probes = true },
	{ "clamav", "ClamAV", path_check_clamav, .carries_probes = true },
	{ "redis", "Redis", .field = "X-Roost-Probe-Redis" },
	{ "unbound", "Unbound", check_resolver, .carries_probes = true },
	{ "dns", "DNS", check_root_zone, .waits_on = { "unbound" } },
	{ "mta-sts", "The MTA-STS resolver", check_mta_sts, .carries_probes = false },
	{ "nginx", "nginx", check_web_page, .carries_probes = false },
	{ "php", "PHP", check_web_page, .waits_on = { "nginx" } },
	{ "service-address", "The service address", check_service_address, .carries_probes = false },
};

bool path_unit_is_uninstalled(const char *unit)
{
	struct bytes rest = bytes_of(unit);
	const struct bytes name = bytes_cut(&rest, '-');
	char program[64];

	if (!bytes_starts(name, BYTES_LIT("php")) || !bytes_equal_str(rest, "fpm"))
		return false;
	(void)snprintf(program, sizeof(program), "/usr/sbin/php-fpm%.*s", BYTES_FMT(bytes_from(name, strlen("php"))));
	return access(program, F_OK) != 0 && errno == ENOENT;
}

const struct path_program *path_program_find(struct bytes name)
{
	for (size_t i = 0; i < sizeof(path_programs) / sizeof(path_programs[0]); i++) {
		if (bytes_equal_str(name, path_programs[i].name))
			return &path_programs[i];
	}
	return NULL;
}
