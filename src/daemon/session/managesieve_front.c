/* managesieve_front.c - a command stays in the connection until it is complete.
 *
 * What can go wrong: a literal that is too large, or for which there is no room, is skipped and its command refused,
 * since clients send it without asking; before the login it ends the session, as do a line that is too long, ten errors
 * in a row, and silence. */
#include "managesieve_front.h"

#include <string.h>
#include <unistd.h>

#include "admin_audit.h"
#include "list.h"
#include "login_door.h"
#include "names.h"
#include "net_address.h"
#include "registry_position.h"
#include "sieve_config.h"
#include "words.h"

#define MANAGESIEVE_BUSY LINE_OWNERS /* the role owes an answer */

static struct managesieve_front *front_of(struct line_session *line)
{
	return LIST_OBJECT(line, struct managesieve_front, line);
}

static bool front_has_user(const struct managesieve_front *f)
{
	return f->line.identity.user != NULL;
}

static void front_set_timeout(struct managesieve_front *f)
{
	const struct config *c = f->line.server.config;
	uint64_t seconds = front_has_user(f) && !f->awaits_script ? config_number(c, "sieve_timeout_s")
	                                                          : config_number(c, "sieve_login_timeout_s");

	conn_set_timeout(f->line.conn, seconds * 1000);
}

/* ---- commands ---- */

static bool front_offers_tls(const struct managesieve_front *f)
{
	return f->line.server.tls != NULL && !conn_is_tls(f->line.conn) && !front_has_user(f);
}

static void add_capability(struct buffer *to, const char *name, struct bytes value)
{
	buffer_addf(to, "\"%s\" ", name);
	managesieve_write_string(to, value);
	buffer_add_str(to, "\r\n");
}

static void add_language_capabilities(struct buffer *to, const struct config *c)
{
	struct buffer words = { 0 };
	struct sieve_config sieve;
	struct fault why;

	(void)sieve_config_read(c, &sieve, &why); /* the role has checked it */
	sieve_extensions_write(&words, sieve.extensions);
	add_capability(to, "SIEVE", buffer_bytes(&words));
	if (bytes_has_word(buffer_bytes(&words), BYTES_LIT("enotify")))
		add_capability(to, "NOTIFY", BYTES_LIT("mailto"));
	if (bytes_has_word(buffer_bytes(&words), BYTES_LIT("extlists")))
		add_capability(to, "EXTLISTS", BYTES_LIT("urn tag"));
	buffer_addf(to, "\"MAXREDIRECTS\" \"%zu\"\r\n", sieve.options.max_redirects);
	buffer_fini(&words);
}

void managesieve_add_imap_capability(struct buffer *to, const struct config *c, const struct conn *conn)
{
	const char *url = config_string(c, "imapsieve_url");
	char local[NET_ADDRESS_MAX];
	struct bytes addresses = bytes_of(config_string(c, "sieve_listen")), listened;

	if (url != NULL) {
		buffer_addf(to, " IMAPSIEVE=%s", url);
	} else if (words_next(&addresses, &listened)) {
		const struct bytes port = bytes_from(listened, bytes_rfind(listened, ':'));

		/* The brackets of an IPv6 address cannot be part of a capability. */
		net_address_of_conn(conn, local);
		if (local[0] != '[' || gethostname(local, sizeof(local)) == 0)
			buffer_addf(to, " IMAPSIEVE=sieve://%.*s%.*s", (int)strcspn(local, ":"), local,
			            BYTES_FMT(bytes_equal_str(port, ":0") ? BYTES_LIT("") : port));
	}
}

void managesieve_greet(struct managesieve_front *f)
{
	struct buffer out = { 0 }, words = { 0 };

	buffer_add_str(&out, MANAGESIEVE_IMPLEMENTATION "\"VERSION\" \"1.0\"\r\n");
	login_mechanisms(&f->line.login, &words);
	add_capability(&out, "SASL", buffer_bytes(&words));
	buffer_clear(&words);
	add_language_capabilities(&out, f->line.server.config);
	if (front_offers_tls(f))
		buffer_add_str(&out, "\"STARTTLS\"\r\n");
	if (front_has_user(f))
		add_capability(&out, "OWNER", names_decode_user(bytes_of(f->line.identity.user), &words));
	if (f->role->serves_frontends)
		buffer_add_str(&out, "\"" POSITION_CAPABILITY "\"\r\n");
	buffer_add_str(&out, "\"UNAUTHENTICATE\"\r\nOK\r\n");
	buffer_fini(&words);
	conn_write_buffer(f->line.conn, &out);
}

static void front_starttls(struct managesieve_front *f)
{
	if (!front_offers_tls(f)) {
		line_session_refuse(&f->line, "NO \"STARTTLS is not offered\"");
		return;
	}
	line_session_reply(&f->line, "OK \"go ahead\"");
	conn_start_tls_server(f->line.conn, f->line.server.tls);
}

static void front_noop(struct managesieve_front *f, const struct managesieve_command *cmd)
{
	struct buffer out = { 0 };

	buffer_add_str(&out, "OK ");
	if (cmd->count > 0) {
		buffer_add_str(&out, "(TAG ");
		managesieve_write_string(&out, cmd->args[0]);
		buffer_add_str(&out, ") ");
	}
	buffer_add_str(&out, "\"done\"\r\n");
	conn_write_buffer(f->line.conn, &out);
}

static void front_begin_audit(struct managesieve_front *f, const struct managesieve_command *cmd)
{
	const struct identity *id = &f->line.identity;
	const struct names names = names_of(f->line.server.config, bytes_of(id->user), id->is_admin);

	f->audit = admin_audit_sieve(&f->audit_arena, f->line.conn, &names, id->authcid, cmd);
}

static void front_dispatch(struct managesieve_front *f, const struct managesieve_command *cmd, struct bytes line)
{
	switch (cmd->verb) {
	case MANAGESIEVE_AUTHENTICATE:
		line_session_login(&f->line, login_start(&f->line.login, cmd->args[0], cmd->count > 1, cmd->args[1]));
		break;
	case MANAGESIEVE_STARTTLS:
		front_starttls(f);
		break;
	case MANAGESIEVE_CAPABILITY:
		managesieve_greet(f);
		break;
	case MANAGESIEVE_NOOP:
		front_noop(f, cmd);
		break;
	case MANAGESIEVE_LOGOUT:
		line_session_end(&f->line, "OK \"bye\"");
		break;
	case MANAGESIEVE_UNAUTHENTICATE:
		line_session_log_out(&f->line);
		conn_set_user(f->line.conn, CONN_NO_LOGIN);
		line_session_reply(&f->line, "OK \"logged out\"");
		break;
	default:
		f->line.errors = 0;
		line_session_enter(&f->line, MANAGESIEVE_BUSY);
		front_begin_audit(f, cmd);
		f->role->command(f, cmd, line);
		break;
	}
}

static void front_command(struct managesieve_front *f, struct bytes line, struct arena *a)
{
	struct managesieve_command cmd;
	struct fault why;

	if (!managesieve_command_parse(line, a, &cmd, &why))
		line_session_refusef(&f->line, "NO \"%s\"", why.what);
	else if ((cmd.traits & MANAGESIEVE_T_INTERNAL) != 0 &&
	         !(f->role->serves_frontends && f->line.identity.is_proxy))
		line_session_refuse(&f->line, "NO \"unknown command\"");
	else if ((cmd.traits & MANAGESIEVE_T_AFTER) != 0 && !front_has_user(f))
		line_session_refuse(&f->line, "NO \"log in first\"");
	else if ((cmd.traits & MANAGESIEVE_T_BEFORE) != 0 && front_has_user(f))
		line_session_refuse(&f->line, "NO \"you are logged in\"");
	else
		front_dispatch(f, &cmd, line);
}

/* ---- input ---- */

static void front_take_line(struct managesieve_front *f, size_t size)
{
	struct arena a = { .is_secret = !front_has_user(f) };
	/* A copy, since STARTTLS drops the input. */
	struct bytes line = arena_copy(&a, bytes_sub(conn_input(f->line.conn), 0, size)), response;

	conn_consume(f->line.conn, size);
	conn_want(f->line.conn, 0);
	f->awaits_script = false;
	if (f->refusal == NULL && size > CONN_SMALL_INPUT && !conn_charge(f->line.conn, &f->share, size))
		f->no_room = f->share.refusal;
	if (f->no_room != NULL)
		line_session_report_cause(&f->line, inflight_cause(f->no_room));
	if (f->no_room != NULL)
		line_session_refusef(&f->line, "NO (TRYLATER) \"%s\"", f->no_room);
	else if (f->refusal != NULL)
		line_session_refuse(&f->line, f->refusal);
	else if (f->line.state == LINE_SASL) /* what is not a string cancels it */
		line_session_login(&f->line, login_line(&f->line.login, managesieve_read_string(line, &a, &response)
		                                                                ? response
		                                                                : BYTES_LIT("*")));
	else if (bytes_trim(line).n > 0)
		front_command(f, line, &a);
	f->refusal = f->no_room = NULL;
	if (f->line.state != MANAGESIEVE_BUSY)
		(void)conn_charge(f->line.conn, &f->share, 0);
	arena_fini(&a);
}

static void front_count_limit(struct managesieve_front *f)
{
	if (f->line.server.limits_hit != NULL)
		(void)atomic_fetch_add(f->line.server.limits_hit, 1);
}

/* Wait for the rest of a line whose literals end at SIZE. False: it is to be skipped instead. */
static bool front_await(struct managesieve_front *f, uint64_t size)
{
	size_t has = conn_input(f->line.conn).n;
	const char *no_room;

	f->awaits_script = size > MANAGESIEVE_LINE_MAX;
	if (size > MANAGESIEVE_FRAME_MAX) {
		f->refusal = "NO (QUOTA/MAXSIZE) \"the script is too large (limit: sieve_maxscriptsize)\"";
	} else if (f->awaits_script && (no_room = conn_admit_input(f->line.conn)) != NULL) {
		f->no_room = no_room;
	} else {
		conn_want(f->line.conn, (size > has ? (size_t)size : has) + 1);
		return true;
	}
	front_count_limit(f);
	f->to_skip = size;
	conn_want(f->line.conn, 0);
	return false;
}

/* False: more input is needed. */
static bool front_read(struct managesieve_front *f)
{
	struct bytes in = conn_input(f->line.conn);
	enum managesieve_framed framed;
	uint64_t size;

	if (f->to_skip > 0) {
		size = in.n < f->to_skip ? in.n : f->to_skip;
		conn_consume(f->line.conn, (size_t)size);
		f->to_skip -= size;
		return f->to_skip == 0;
	}
	framed = managesieve_frame(in, &size);
	if (framed == MANAGESIEVE_TOO_LONG || (!front_has_user(f) && size > MANAGESIEVE_LINE_MAX)) {
		front_count_limit(f);
		line_session_end(&f->line, f->line.class->too_long);
		return false;
	}
	if (framed == MANAGESIEVE_PARTIAL)
		return !front_await(f, size);
	front_take_line(f, (size_t)size);
	return true;
}

static bool front_may_read(const struct managesieve_front *f)
{
	return (f->line.state == LINE_COMMAND || f->line.state == LINE_SASL) && !conn_is_full(f->line.conn);
}

static bool front_must_wait(struct managesieve_front *f)
{
	const bool is_at_command = f->line.state == LINE_COMMAND && f->refusal == NULL && f->no_room == NULL;

	if (is_at_command && f->role->may_read != NULL && !f->role->may_read(f))
		return true;
	return f->role->must_wait != NULL && front_has_user(f) && conn_input(f->line.conn).n > 0 &&
	       f->role->must_wait(f);
}

static void front_run(struct line_session *line)
{
	struct managesieve_front *f = front_of(line);
	const uint64_t until = line_session_slice_end();
	bool needs_input = false;

	if (f->is_reading)
		return;
	f->is_reading = true;
	while (!needs_input && front_may_read(f) && line_session_has_time(line, until) && !front_must_wait(f))
		needs_input = !front_read(f);
	f->is_reading = false;
	if (conn_input_has_ended(line->conn) && needs_input)
		line_session_end(line, NULL);
	if (line->state != LINE_ENDING)
		front_set_timeout(f);
}

/* ---- answers ---- */

/* The first answer after a login is that of AUTHENTICATE. */
static void front_write_answer(struct managesieve_front *f, struct bytes lines)
{
	struct buffer data = login_take_success_data(&f->line.login);

	if (data.n > 0 && managesieve_read_response(lines).status == MANAGESIEVE_OK)
		line_session_replyf(&f->line, "OK (SASL \"%.*s\")", BYTES_FMT(buffer_bytes(&data)));
	else
		conn_write(f->line.conn, lines);
	buffer_fini(&data);
}

void managesieve_answer_lines(struct managesieve_front *f, struct bytes lines)
{
	admin_audit_answer(&f->audit_arena, f->audit, bytes_starts_nocase(lines, BYTES_LIT("OK")),
	                   bytes_sub(lines, 0, bytes_find(lines, '\r')));
	f->audit = NULL;
	arena_fini(&f->audit_arena);
	if (f->line.state == LINE_ENDING)
		return;
	(void)conn_charge(f->line.conn, &f->share, 0);
	front_write_answer(f, lines);
	line_session_enter(&f->line, LINE_COMMAND);
	front_run(&f->line);
}

void managesieve_answer(struct managesieve_front *f, const char *status, const char *text)
{
	struct buffer out = { 0 };

	managesieve_write_response(&out, status, bytes_of(text));
	managesieve_answer_lines(f, buffer_bytes(&out));
	buffer_fini(&out);
}

void managesieve_refuse_login(struct managesieve_front *f, const char *status, const char *text)
{
	line_session_log_out(&f->line);
	managesieve_answer(f, status, text);
}

/* KMail sees a challenge only in a literal. */
static void front_challenge(struct line_session *line, struct bytes base64)
{
	if (base64.n == 0)
		line_session_reply(line, "\"\"");
	else
		line_session_replyf(line, "{%zu}\r\n%.*s", base64.n, BYTES_FMT(base64));
}

static void front_logged_in(struct line_session *line)
{
	line_session_enter(line, MANAGESIEVE_BUSY);
	front_of(line)->role->logged_in(front_of(line));
}

/* ---- the connection ---- */

static bool front_login_must_wait(void *line, struct bytes authcid, struct bytes authzid)
{
	struct managesieve_front *f = front_of(line);

	return f->role->login_must_wait != NULL && f->role->login_must_wait(f, authcid, authzid);
}

static void front_on_tls(struct conn *c, void *arg)
{
	(void)c;
	managesieve_greet(front_of(arg));
}

static void front_on_input(struct conn *c, void *arg)
{
	(void)c;
	front_run(arg);
}

static void front_on_timeout(struct conn *c, void *arg)
{
	struct managesieve_front *f = front_of(arg);

	if (f->line.state == MANAGESIEVE_BUSY || f->line.state == LINE_LOGIN) /* it is we who are slow */
		front_set_timeout(f);
	else if (conn_pending(c) > 0)
		conn_abort(c);
	else
		line_session_end(&f->line, "BYE \"timeout\"");
}

static void front_on_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct managesieve_front *f = front_of(arg);

	(void)why;
	(void)conn_charge(c, &f->share, 0);
	f->audit = NULL;
	arena_fini(&f->audit_arena);
	line_session_fini(&f->line);
	f->role->closed(f);
}

static const char *const front_login_texts[] = {
	[LOGIN_REFUSED] = "NO \"wrong name or password\"",
	[LOGIN_UNAVAILABLE] = "NO (TRYLATER) \"logins cannot be checked now\"",
	[LOGIN_TOO_MANY] = ("NO (TRYLATER) \"" LOGIN_TOO_MANY_TEXT "\""),
	[LOGIN_MALFORMED] = "NO \"not base64\"",
	[LOGIN_ABORTED] = "NO \"cancelled\"",
	[LOGIN_UNKNOWN] = "NO \"that mechanism is not offered here\"",
	[LOGIN_NEEDS_TLS] = "NO (ENCRYPT-NEEDED) \"use STARTTLS first\"",
};

#define FRONT_LOGINS \
	.protocol = "sieve", LINE_LOGIN_CLASS("sieve_login_timeout_s"), .takes_tokens = true, .has_mailboxes = true
#define FRONT_LINES \
	.logged_in = front_logged_in, .resume = front_run, .send_challenge = front_challenge, \
	.login_texts = front_login_texts, .login_errors = ~0u, .login_closed = "NO \"" LOGIN_CLOSED_TEXT "\"", \
	.too_many_logins = "BYE \"too many failed logins\"", .too_many_errors = "BYE \"too many errors\"", \
	.too_long = "BYE \"the line is too long\"", .too_late = "BYE \"timeout (sieve_login_timeout_s)\"", \
	.errors_max = 10

void managesieve_init(struct managesieve_front *f, const struct managesieve_role *role,
                      const struct line_server *server, struct conn *conn)
{
	static const struct conn_events events = {
		.on_ready = front_on_tls,
		.on_input = front_on_input,
		.on_drained = front_on_input,
		.on_timeout = front_on_timeout,
		.on_eof = front_on_input,
		.on_closed = front_on_closed,
	};
	static const struct login_class people = { FRONT_LOGINS };
	/* Cyrus's frontends do not answer SCRAM's last message if it comes as a challenge. */
	static const struct login_class proxies = { FRONT_LOGINS, .has_success_data = true,
		                                    .must_wait = front_login_must_wait,
		                                    .daemons = LOGIN_DAEMONS_ARE_PROXIES };
	static const struct line_class of_frontend = { FRONT_LINES, .login = &people };
	static const struct line_class of_backend = { FRONT_LINES, .login = &proxies };

	f->role = role;
	line_session_init(&f->line, role->serves_frontends ? &of_backend : &of_frontend, server, conn);
	conn_set_events(conn, &events, &f->line);
	front_set_timeout(f);
}
