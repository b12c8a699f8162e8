/* mupdate_client.c - the connection's life and the queue of commands that wait for answers. Logging in is
 * mupdate_login.c, the update stream mupdate_follow.c. */
#include "mupdate_client.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "advertised.h"
#include "alloc.h"
#include "clock.h"
#include "log.h"
#include "mupdate_client_private.h"
#include "net_address.h"
#include "registry_link.h"
#include "registry_sync.h"

#define FIRST_PAUSE_MS 50
#define LAST_PAUSE_MS 5000
/* While no server answers. An attempt costs little then, and a server that starts is found at once. */
#define ABSENT_PAUSE_MS 500
#define DIAL_MS 5000
#define LOGIN_MS 10000 /* without a word before it is up */
/* The limit for connecting and for the banner, while another mupdate server has yet to be tried. */
#define BRIEF_MS 1500
/* Servers without the extension are not Roost's: such a one may be busy for longer. */
#define OTHERS_PATIENCE 4
#define STRING_MAX (1024 * 1024)

static void dial(void *arg);

void client_fail(struct mupdate_client *c, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(c->problem, sizeof(c->problem), fmt, ap);
	va_end(ap);
	conn_abort(c->conn);
}

/* Whether fewer attempts have failed in a row than there are other mupdate servers. */
static bool has_untried_server(const struct mupdate_client *c)
{
	struct bytes word;

	return config_word(c->o.config, "mupdate_server", c->failures + 1, &word);
}

static void drop_commands(struct mupdate_client *c)
{
	struct list *m;

	while ((m = list_shift(&c->commands)) != NULL) {
		struct client_command *cmd = LIST_OBJECT(m, struct client_command, in_client);

		if (cmd->done != NULL)
			cmd->done(cmd->arg, MUPDATE_OUTCOME_LOST, BYTES_LIT("connection lost"));
		free(cmd);
	}
}

static void on_closed(struct conn *conn, void *arg, const struct fault *why)
{
	struct mupdate_client *c = arg;
	const bool was_up = c->state == CLIENT_UP, is_absent = c->state == CLIENT_BANNER;
	const bool is_down = (!was_up || c->was_silent) && !has_untried_server(c);
	uint64_t now = clock_mono_ms(), pause_ms, times;

	(void)conn;
	c->conn = NULL;
	pulse_free(&c->pulse);
	c->state = CLIENT_WAITING;
	c->is_listing = false;
	sasl_client_free(&c->sasl);
	buffer_fini(&c->mechanisms);
	if (c->problem[0] == '\0')
		(void)snprintf(c->problem, sizeof(c->problem), "%s",
		               why != NULL ? why->what : "closed by the mupdate server");
	(void)snprintf(c->last, sizeof(c->last), "%s", c->problem);
	/* First, for after a connection that lasted everything is news again. */
	pause_ms = backoff_failed(&c->backoff, now);
	if (is_absent && pause_ms > ABSENT_PAUSE_MS)
		pause_ms = ABSENT_PAUSE_MS;
	if (backoff_tells(&c->backoff, c->problem, now, &times)) {
		if (was_up)
			log_event(LOG_WARNING, "peer.mupdate.lost", LOG_STR("why", c->problem),
			          LOG_U64("times", times));
		else
			log_event(LOG_WARNING, "peer.mupdate.unreachable", LOG_STR("why", c->problem),
			          LOG_U64("times", times));
	}
	if (!was_up && has_untried_server(c))
		pause_ms = FIRST_PAUSE_MS;
	c->failures += !was_up;
	timer_start(c->again, c->is_to_rest ? LAST_PAUSE_MS : pause_ms, 0);
	c->is_to_rest = c->was_silent = false;
	if (c->o.syncs_registry)
		registry_sync_disconnected(is_down);
	drop_commands(c);
	roster_disconnected(c->o.roster, c->last);
	if (was_up && c->o.events->on_down != NULL)
		c->o.events->on_down(c->o.arg);
}

/* Answers arrive in order, except that to an update of the registry. NULL: no command has this tag. */
static struct client_command *command_with_tag(struct mupdate_client *c, struct bytes text)
{
	uint64_t tag;

	if (!bytes_to_u64(bytes_from(text, 1), UINT64_MAX, &tag))
		return NULL;
	LIST_EACH(m, &c->commands)
	{
		struct client_command *cmd = LIST_OBJECT(m, struct client_command, in_client);

		if (cmd->tag == tag)
			return cmd;
	}
	return NULL;
}

static void answer(struct mupdate_client *c, const struct mupdate_line *line)
{
	struct client_command *cmd = command_with_tag(c, line->tag);
	struct bytes text = line->count > 0 ? line->args[0] : BYTES_NONE;

	if (cmd == NULL) {
		client_fail(c, "an answer to nothing asked: tag \"%.*s\"", BYTES_FMT(line->tag));
		return;
	}
	if (bytes_equal_str(line->word, "MAILBOX") && line->count == 3) {
		if (cmd->record != NULL)
			cmd->record(cmd->arg, line->args[0], line->args[1], true, line->args[2]);
		return;
	}
	if (bytes_equal_str(line->word, "RESERVE") && line->count == 2) {
		if (cmd->record != NULL)
			cmd->record(cmd->arg, line->args[0], line->args[1], false, BYTES_NONE);
		return;
	}
	list_remove(&cmd->in_client);
	roster_note_answer(c->o.roster);
	if (c->o.syncs_registry)
		registry_sync_answered(cmd->sent_ms);
	if (cmd->done != NULL) {
		enum mupdate_outcome outcome = bytes_equal_str(line->word, "OK")   ? MUPDATE_OUTCOME_OK
		                               : bytes_equal_str(line->word, "NO") ? MUPDATE_OUTCOME_NO
		                                                                   : MUPDATE_OUTCOME_BAD;

		cmd->done(cmd->arg, outcome, text);
	}
	free(cmd);
}

static void handle(struct mupdate_client *c, const struct mupdate_line *line)
{
	if (c->state != CLIENT_UP)
		client_login_line(c, line);
	else if (c->o.syncs_registry && bytes_equal_str(line->tag, "*") && bytes_starts(line->word, BYTES_LIT("XREG")))
		registry_sync_pushed(line);
	else if (bytes_equal_str(line->tag, "*"))
		client_pushed_line(c, line);
	else if (bytes_equal_str(line->tag, CLIENT_UPDATE_TAG))
		client_update_line(c, line);
	else
		answer(c, line);
}

/* Within AUTHENTICATE the server's words are bare base64, which has no blank. False: the line is not complete. */
static bool take_challenge(struct mupdate_client *c)
{
	struct bytes in = conn_input(c->conn);
	size_t n = bytes_find(in, '\n');
	struct bytes text = bytes_trim(bytes_sub(in, 0, n));
	struct buffer copy = { 0 };

	if (n == in.n || bytes_find(text, ' ') < text.n)
		return false;
	buffer_add(&copy, text);
	conn_consume(c->conn, n + 1);
	client_auth_challenge(c, buffer_bytes(&copy));
	buffer_fini(&copy);
	return true;
}

static void on_input(struct conn *conn, void *arg)
{
	struct mupdate_client *c = arg;
	struct arena a = { 0 };

	if (c->pulse != NULL)
		pulse_heard(c->pulse);
	else
		conn_set_timeout(conn, LOGIN_MS);
	if (c->state == CLIENT_UP && c->o.syncs_registry)
		registry_sync_heard();
	for (;;) {
		struct bytes in = conn_input(conn);
		struct mupdate_line line;
		struct fault why;
		size_t used;
		enum mupdate_parse result;

		if (in.n == 0 || c->conn == NULL)
			break;
		if (c->state == CLIENT_AUTH && take_challenge(c))
			continue;
		result = mupdate_line_parse(in, STRING_MAX, &a, &line, &used, &why);
		if (result == MUPDATE_MORE || result == MUPDATE_GO_AHEAD) {
			conn_want(conn, in.n + 1);
			break;
		}
		conn_want(conn, 0);
		if (result != MUPDATE_OK) {
			client_fail(c, "the mupdate server said what is not MUPDATE: %s", why.what);
			break;
		}
		handle(c, &line);
		if (c->state == CLIENT_STARTTLS && conn_input(conn).n == 0)
			break;
		if (conn_input(conn).n >= used)
			conn_consume(conn, used);
		arena_fini(&a);
	}
	arena_fini(&a);
	/* The server's request for a sign of life waits behind a long list, so a slow reader gives one unasked. The
	 * answer also revives the registry's lease while pushes keep the pulse from asking. */
	if (c->offers_resume && (c->o.is_follower || c->o.syncs_registry) &&
	    clock_mono_ms() > c->sent_ms + conn_daemon_patience() / 4)
		(void)mupdate_client_send(c, "NOOP", NULL, 0, NULL, NULL, NULL);
}

static void on_ready(struct conn *conn, void *arg)
{
	struct mupdate_client *c = arg;

	/* After a TLS handshake the banner comes again. */
	buffer_clear(&c->mechanisms);
	c->offers_tls = c->offers_resume = false;
	c->level = 0;
	buffer_clear(&c->told_names);
	c->state = CLIENT_BANNER;
	conn_set_timeout(conn, has_untried_server(c) ? BRIEF_MS : LOGIN_MS);
}

static void ask(void *arg)
{
	(void)mupdate_client_send(arg, "NOOP", NULL, 0, NULL, NULL, NULL);
}

static void is_silent(void *arg)
{
	struct mupdate_client *c = arg;

	c->was_silent = true;
	client_fail(c, "the mupdate server is silent");
}

static void on_timeout(struct conn *conn, void *arg)
{
	(void)conn;
	is_silent(arg);
}

static const struct conn_events events = {
	.on_ready = on_ready, .on_input = on_input, .on_timeout = on_timeout, .on_closed = on_closed
};

static void dial(void *arg)
{
	struct mupdate_client *c = arg;
	struct bytes word = BYTES_NONE;
	char *address;

	/* mupdate_server may name several hosts, with or without a port. */
	if (!config_word(c->o.config, "mupdate_server", c->next_address, &word)) {
		c->next_address = 0;
		(void)config_word(c->o.config, "mupdate_server", 0, &word);
	}
	c->next_address++;
	address = net_address_with_port(word, config_number(c->o.config, "mupdate_port"));
	c->problem[0] = '\0';
	c->state = CLIENT_BANNER;
	c->conn = conn_dial(c->loop, address, NULL, has_untried_server(c) ? BRIEF_MS : DIAL_MS, &events, c);
	free(address);
}

void client_came_up(struct mupdate_client *c)
{
	struct bytes server = BYTES_NONE;

	c->state = CLIENT_UP;
	c->failures = 0;
	c->sent_ms = clock_mono_ms();
	backoff_worked(&c->backoff, clock_mono_ms());
	conn_set_timeout(c->conn, 0);
	c->pulse = pulse_new(c->loop, conn_daemon_patience() * (c->level > 0 ? 1 : OTHERS_PATIENCE), ask, is_silent, c);
	pulse_cover(c->pulse, c->conn);
	log_event(LOG_INFO, "peer.mupdate.connected", LOG_STR("peer", conn_peer(c->conn)));
	(void)config_word(c->o.config, "mupdate_server", c->next_address - 1, &server);
	roster_connected(c->o.roster, server);
	if (c->o.syncs_registry)
		registry_sync_connected();
	if (c->o.events->on_up != NULL)
		c->o.events->on_up(c->o.arg, c->level > 0);
	if (c->o.is_watcher && c->level > 0)
		(void)mupdate_client_watch(c, NULL, NULL);
	if (c->o.is_follower)
		client_follow(c);
}

bool mupdate_client_send(struct mupdate_client *c, const char *verb, const struct bytes *args, size_t count,
                         mupdate_record_fn *record, mupdate_done_fn *done, void *arg)
{
	struct client_command *cmd;
	struct buffer out = { 0 };

	if (c->state != CLIENT_UP)
		return false;
	cmd = must_calloc(1, sizeof(*cmd));
	cmd->sent_ms = c->sent_ms = clock_mono_ms();
	cmd->tag = ++c->next_tag;
	cmd->record = record;
	cmd->done = done;
	cmd->arg = arg;
	list_push(&c->commands, &cmd->in_client);
	buffer_addf(&out, "%s%llu %s", strcmp(verb, "XREGPUT") == 0 ? REGISTRY_UNORDERED_TAG : "A",
	            (unsigned long long)cmd->tag, verb);
	for (size_t i = 0; i < count; i++)
		mupdate_add_string(&out, args[i]);
	buffer_add_str(&out, "\r\n");
	conn_write(c->conn, buffer_bytes(&out));
	buffer_fini(&out);
	return true;
}

void mupdate_client_follow_changes(struct mupdate_client *c)
{
	conn_write(c->conn, BYTES_LIT(CLIENT_UPDATE_TAG " XCHANGES\r\n"));
}

bool mupdate_client_watch(struct mupdate_client *c, mupdate_done_fn *done, void *arg)
{
	const struct bytes level = c->level >= MUPDATE_LEVEL_MOVES  ? BYTES_LIT("4")
	                           : c->level >= MUPDATE_LEVEL_JOBS ? BYTES_LIT("3")
	                                                            : BYTES_LIT("2");

	return mupdate_client_send(c, "XWATCH", &level, c->level > 1 ? 1 : 0, NULL, done, arg);
}

struct mupdate_client *mupdate_client_start(struct loop *l, const struct mupdate_client_options *options)
{
	struct mupdate_client *c = must_calloc(1, sizeof(*c));

	c->loop = l;
	c->o = *options;
	backoff_init(&c->backoff, FIRST_PAUSE_MS, LAST_PAUSE_MS);
	c->again = timer_new(l, dial, c);
	list_init(&c->commands);
	if (c->o.syncs_registry)
		registry_sync_start(c, l);
	dial(c);
	return c;
}

static void end_of_stopped(struct conn *conn, void *arg, const struct fault *why)
{
	(void)conn;
	(void)arg;
	(void)why;
}

static const struct conn_events stopped_events = { .on_closed = end_of_stopped };

void mupdate_client_stop(struct mupdate_client **cp)
{
	struct mupdate_client *c = *cp;

	if (c == NULL)
		return;
	*cp = NULL;
	if (c->conn != NULL) {
		conn_set_events(c->conn, &stopped_events, NULL);
		if (c->state == CLIENT_UP)
			conn_write(c->conn, BYTES_LIT("Q LOGOUT\r\n"));
		conn_close(c->conn);
	}
	if (c->o.syncs_registry)
		registry_sync_stop();
	drop_commands(c);
	timer_free(&c->again);
	pulse_free(&c->pulse);
	sasl_client_free(&c->sasl);
	buffer_fini(&c->mechanisms);
	buffer_fini(&c->told_names);
	known_epochs_fini(&c->epochs);
	free(c);
}

void mupdate_client_again(struct mupdate_client *c, const char *why)
{
	if (c->conn == NULL)
		return;
	c->is_to_rest = true;
	client_fail(c, "%s", why);
}

void mupdate_client_reconnect(struct mupdate_client *c, const char *why)
{
	if (c->conn != NULL)
		client_fail(c, "%s", why);
}

bool mupdate_client_is_up(const struct mupdate_client *c)
{
	return c->state == CLIENT_UP;
}

unsigned mupdate_client_level(const struct mupdate_client *c)
{
	return c->level;
}

bool mupdate_client_can_resume(const struct mupdate_client *c)
{
	return c->offers_resume;
}

struct services mupdate_client_advertised(const struct mupdate_client *c, const struct services *at)
{
	char own[NET_ADDRESS_MAX];

	net_address_of_conn(c->conn, own);
	return advertised_services(c->o.config, net_address_host(bytes_of(own)), at);
}

void mupdate_client_add_epochs(const struct mupdate_client *c, struct buffer *options)
{
	known_epochs_add_option(&c->epochs, options);
}

const char *mupdate_client_problem(const struct mupdate_client *c)
{
	if (c->state == CLIENT_UP)
		return "";
	return c->last[0] != '\0' ? c->last : "no answer yet; check that its host is up, and the firewall";
}
