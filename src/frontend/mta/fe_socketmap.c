/* fe_socketmap.c - the table lookups of Postfix and Rspamd. A request stays in the input until it is answered, so that
 * it can be repeated when LDAP or SQL has replied. */
#include <stdlib.h>

#include "alloc.h"
#include "fe_map_private.h"
#include "fe_mta.h"
#include "line_session.h"
#include "local_account.h"
#include "naming.h"
#include "pool.h"
#include "separation.h"
#include "socketmap.h"
#include "target_address.h"

struct fe_socketmap {
	struct mta_session mta;
	struct slow_lookup *slow;
};

struct slow_lookup {
	struct fe_socketmap *session; /* NULL: it has ended */
	struct pool_job *job;
	fe_slow_map_fn *look_up;
	struct buffer key, value;
	const char *failure;
};

static const struct map_row {
	const char *name;
	fe_map_fn *look_up;
	bool takes_address; /* the key is unquoted first, and only a complete address is looked up */
	bool needs_naming;  /* "not found" refuses mail, so it needs a barrier and the site's naming rules */
	bool is_for_signer; /* only the account `dkim_signer` may ask, through the UNIX socket */
	fe_slow_map_fn *look_up_slowly;
} map_rows[] = {
	{ "domains", fe_map_domains, .takes_address = false },
	{ "recipients", fe_map_recipients, .takes_address = true, .needs_naming = true },
	{ "aliases", fe_map_aliases, .takes_address = true },
	{ "forwards", fe_map_forwards, .takes_address = true },
	{ "allowed", fe_map_allowed, .takes_address = false },
	{ "verdict", fe_map_verdict, .takes_address = false },
	{ "senders", fe_map_senders, .takes_address = true, .needs_naming = true },
	{ "srs", fe_map_srs, .takes_address = true },
	{ "srs-domain", fe_map_srs_domain, .takes_address = false },
	{ "authors", fe_map_authors, .takes_address = false },
	{ "footer", fe_map_footer, .takes_address = false },
	{ "deputy", fe_map_deputy, .takes_address = false },
	{ "owners", fe_map_owners, .takes_address = false },
	{ "device", fe_map_device, .takes_address = false },
	{ "dane", .look_up_slowly = fe_map_dane },
	{ "dkim", fe_map_dkim, .is_for_signer = true },
};

/* KEY is quoted as in SMTP. Postfix's shorter keys, "local" and "@domain", are never found: the complete address has
 * had the complete answer. */
static enum fe_address_result look_up_address(fe_map_fn *fn, struct fe_lookup *l, struct bytes key,
                                              struct buffer *value)
{
	const bool is_target = target_address_has_prefix(bytes_from(key, bytes_starts(key, BYTES_LIT("\"")) ? 1 : 0));
	const size_t max_length = is_target ? SOCKETMAP_MAX_REQUEST : ADDRESS_MAX_LENGTH;
	enum fe_address_result result = FE_ADDRESS_UNKNOWN;
	struct buffer line = { 0 };
	struct arena a = { 0 };
	struct lmtp_command rcpt;
	struct fault why;

	buffer_add_str(&line, "RCPT TO:<");
	buffer_add(&line, key);
	buffer_add_u8(&line, '>');
	if (key.n <= max_length && lmtp_command_parse(buffer_bytes(&line), &a, &rcpt, &why) == LMTP_PARSE_OK &&
	    address_split(rcpt.address).domain.n > 0 && rcpt.address.p[0] != '@')
		result = fn(l, rcpt.address, value);
	arena_fini(&a);
	buffer_fini(&line);
	return result;
}

static void send_map_reply(struct fe_socketmap *s, enum socketmap_status status, struct bytes text)
{
	struct buffer out = { 0 };

	socketmap_write_reply(&out, status, text);
	conn_write_buffer(s->mta.conn, &out);
}

static const struct map_row *find_map(struct bytes name)
{
	for (size_t i = 0; i < sizeof(map_rows) / sizeof(map_rows[0]); i++) {
		if (bytes_equal_str(name, map_rows[i].name))
			return &map_rows[i];
	}
	return NULL;
}

static void refuse_unknown_map(struct fe_socketmap *s)
{
	struct buffer text = { 0 };

	for (size_t i = 0; i < sizeof(map_rows) / sizeof(map_rows[0]); i++)
		buffer_addf(&text, "%s%s", i == 0 ? "the maps are " : ", ", map_rows[i].name);
	send_map_reply(s, SOCKETMAP_PERM, buffer_bytes(&text));
	buffer_fini(&text);
}

static void run_slow_lookup(void *arg)
{
	struct slow_lookup *l = arg;

	l->failure = l->look_up(buffer_bytes(&l->key), &l->value);
}

static void finish_slow_lookup(void *arg)
{
	struct slow_lookup *l = arg;
	struct fe_socketmap *s = l->session;

	if (s != NULL) {
		send_map_reply(s,
		               l->failure != NULL ? SOCKETMAP_TEMP
		               : l->value.n > 0   ? SOCKETMAP_OK
		                                  : SOCKETMAP_NOTFOUND,
		               l->failure != NULL ? bytes_of(l->failure) : buffer_bytes(&l->value));
		s->slow = NULL;
		conn_pause(s->mta.conn, false);
	}
	buffer_fini(&l->key);
	buffer_fini(&l->value);
	free(l);
}

/* Keys take turns, so a domain whose servers hang delays no other. */
static void begin_slow_lookup(struct fe_socketmap *s, fe_slow_map_fn *look_up, struct bytes key)
{
	s->slow = must_calloc(1, sizeof(*s->slow));
	*s->slow = (struct slow_lookup){ .session = s, .look_up = look_up };
	buffer_add(&s->slow->key, key);
	s->slow->job = pool_run(loop_current(), POOL_ARCHIVE, key, run_slow_lookup, finish_slow_lookup, s->slow);
	conn_pause(s->mta.conn, true);
}

static void end_lookups(void *arg)
{
	struct fe_socketmap *s = arg;

	fe_lookup_end(&s->mta.lookup);
	if (s->slow == NULL)
		return;
	s->slow->session = NULL;
	pool_cancel(s->slow->job);
	s->slow = NULL;
}

/* False: LDAP, SQL or the directory has yet to answer. */
static bool answer_request(struct fe_socketmap *s, const struct socketmap_request *request)
{
	const struct map_row *map = find_map(request->map);
	const uint64_t mark = on_demand_mark();
	struct buffer value = { 0 };
	enum fe_address_result result;

	if (map == NULL) {
		refuse_unknown_map(s);
		return true;
	}
	if (map->is_for_signer && has_login_process(s->mta.lookup.fe->config)) {
		send_map_reply(s, SOCKETMAP_PERM, BYTES_LIT("the login process has this map, at dkim_socket"));
		return true;
	}
	if ((map->is_for_signer || is_login_process(s->mta.lookup.fe->config)) &&
	    !local_account_is_peer(config_string(s->mta.lookup.fe->config, "dkim_signer"), s->mta.conn)) {
		send_map_reply(s, SOCKETMAP_PERM, BYTES_LIT("this map is only for dkim_signer, at socketmap_socket"));
		return true;
	}
	if (map->look_up_slowly != NULL) {
		begin_slow_lookup(s, map->look_up_slowly, request->key);
		return true;
	}
	result = map->takes_address ? look_up_address(map->look_up, &s->mta.lookup, request->key, &value)
	                            : map->look_up(&s->mta.lookup, request->key, &value);
	if (map->needs_naming && (result == FE_ADDRESS_UNKNOWN || (result == FE_ADDRESS_FOUND && value.n == 0)) &&
	    fe_lookup_confirm_unknown(&s->mta.lookup) == FE_ADDRESS_WAITS)
		result = FE_ADDRESS_WAITS;
	result = fe_lookup_check(&s->mta.lookup, mark, result);
	if (result == FE_ADDRESS_DEFERRED)
		send_map_reply(s, SOCKETMAP_TEMP, bytes_of(s->mta.lookup.why.what));
	else if (result == FE_ADDRESS_FOUND && value.n > 0)
		send_map_reply(s, SOCKETMAP_OK, buffer_bytes(&value));
	else if (result != FE_ADDRESS_WAITS && map->needs_naming && naming_disagrees(s->mta.lookup.fe->config, NULL))
		send_map_reply(s, SOCKETMAP_TEMP, BYTES_LIT("this frontend's naming rules are not the site's"));
	else if (result != FE_ADDRESS_WAITS)
		send_map_reply(s, SOCKETMAP_NOTFOUND, BYTES_NONE);
	buffer_fini(&value);
	if (result != FE_ADDRESS_WAITS)
		fe_lookup_end(&s->mta.lookup);
	return result != FE_ADDRESS_WAITS;
}

static void read_map_requests(struct conn *c, void *arg)
{
	struct fe_socketmap *s = arg;
	const uint64_t until = line_session_slice_end();
	enum socketmap_parse parsed = SOCKETMAP_COMPLETE;
	struct socketmap_request request;

	while (!s->mta.is_ending && s->slow == NULL && !conn_is_full(c) && conn_has_time(c, until, NULL) &&
	       (parsed = socketmap_parse(conn_input(c), &request)) == SOCKETMAP_COMPLETE) {
		if (!answer_request(s, &request)) {
			conn_pause(c, true);
			return;
		}
		conn_consume(c, request.size);
	}
	conn_set_timeout(c, conn_input(c).n > 0 ? MTA_REQUEST_MS : MTA_IDLE_MS);
	if (parsed == SOCKETMAP_MALFORMED) {
		fe_mta_log_violation(conn_peer(c), "socketmap");
		send_map_reply(s, SOCKETMAP_PERM, BYTES_LIT("the request is not a netstring, or is too long"));
		mta_session_end(&s->mta);
	}
}

void fe_socketmap_accept(struct conn *c, void *frontend)
{
	static const struct mta_service service = { "socketmap", sizeof(struct fe_socketmap), read_map_requests,
		                                    end_lookups };

	mta_session_accept(&service, frontend, c);
}
