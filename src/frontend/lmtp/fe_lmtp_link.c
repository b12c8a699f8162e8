/* fe_lmtp_link.c - LMTP over a link (fe_link.h). A link carries one delivery at a time. */
#include "fe_lmtp_pool.h"
#include "log.h"
#include "reply_outcome.h"

static struct lmtp_link *lmtp_link_of(struct fe_link *link)
{
	return LIST_OBJECT(link, struct lmtp_link, base);
}

static void lmtp_lost(struct fe_link *link, const char *why)
{
	lmtp_pool_remove_lost(lmtp_link_of(link), why);
}

static void lmtp_ready(struct lmtp_link *l)
{
	fe_link_set_ready(&l->base);
	lmtp_pool_add_ready(l);
}

static void send_lhlo(struct lmtp_link *l)
{
	buffer_clear(&l->mechanisms);
	l->has = (struct lmtp_extensions){ 0 };
	l->base.position.is_offered = false;
	l->base.state = LINK_CAPABILITIES;
	conn_writef(l->base.conn, "LHLO %.200s\r\n", l->base.shard->fe->name);
}

static void lhlo_reply(struct lmtp_link *l, const struct lmtp_reply *r)
{
	if (bytes_starts_nocase(r->text, BYTES_LIT("AUTH ")) &&
	    config_string(l->base.shard->fe->config, "proxy_authname") != NULL) {
		buffer_add(&l->mechanisms, bytes_from(r->text, 5));
		buffer_add_u8(&l->mechanisms, ' ');
	}
	l->has.op |= bytes_equal_nocase_str(r->text, "XROOST-OP");
	l->has.check |= bytes_equal_nocase_str(r->text, "XROOST-CHECK");
	l->has.folder |= bytes_equal_nocase_str(r->text, "XROOST-FOLDER");
	l->has.alias |= bytes_equal_nocase_str(r->text, "XROOST-ALIAS");
	l->has.client |= bytes_equal_nocase_str(r->text, "XROOST-CLIENT");
	l->has.data_at_once |= bytes_equal_nocase_str(r->text, "XROOST-DATA");
	l->has.origin |= bytes_equal_nocase_str(r->text, "XROOST-ORIGIN");
	l->has.probe |= bytes_equal_nocase_str(r->text, "XROOST-PROBE");
	l->base.position.is_offered |= bytes_equal_nocase_str(r->text, POSITION_CAPABILITY);
	l->has.utf8 |= bytes_equal_nocase_str(r->text, "SMTPUTF8");
	l->has.tls |= bytes_equal_nocase_str(r->text, "STARTTLS");
	if (r->is_last && !fe_link_log_in(&l->base, l->has.tls, buffer_bytes(&l->mechanisms)))
		lmtp_ready(l); /* the backend decides whether it accepts mail without a login */
}

static void auth_reply(struct lmtp_link *l, const struct lmtp_reply *r)
{
	if (r->code == 235) {
		lmtp_ready(l);
	} else if (r->code != 334 || !fe_link_answer_challenge(&l->base, bytes_trim(r->text))) {
		l->is_refused = r->code == 535;
		log_event(LOG_ERROR, "frontend.lmtp.auth_refused", LOG_STR("backend", l->base.address),
		          LOG_BYTES("answer", r->text));
		fe_link_fail(&l->base, "the backend refuses proxy_authname");
	}
}

static void lmtp_line(struct fe_link *link, struct bytes line)
{
	struct lmtp_link *l = lmtp_link_of(link);
	struct lmtp_reply r;

	if (!lmtp_reply_parse(bytes_trim(line), &r)) {
		fe_link_fail(link, "what is said is not LMTP");
	} else if (r.code == 421) {
		link->end = master_end_of(r.text);
		l->is_shed = outcome_of_lmtp(&link->report, &r) == OUTCOME_SHED;
		fe_link_fail(link, l->is_shed ? "the backend has too many connections" : "the backend is closing");
	} else if (link->state == LINK_READY && l->lease == NULL) {
		fe_link_fail(link, "words nobody asked for");
	} else if (link->state == LINK_CAPABILITIES) {
		if (r.code == 250)
			lhlo_reply(l, &r);
		else
			fe_link_fail(link, "the backend refuses LHLO");
	} else if (link->state == LINK_STARTTLS) {
		if (r.code == 220)
			fe_link_start_tls(link);
		else
			fe_link_fail(link, "the backend refuses STARTTLS");
	} else if (!r.is_last) {
		return;
	} else if (link->state == LINK_READY) {
		l->lease->events->on_reply(l->lease->arg, &r);
	} else if (link->state == LINK_AUTH) {
		auth_reply(l, &r);
	} else if (r.code == 220) {
		send_lhlo(l);
	} else {
		fe_link_fail(link, "the backend does not greet");
	}
}

static bool lmtp_read(struct fe_link *link)
{
	return fe_link_read_line(link, LMTP_MAX_LINE, "a reply without end", lmtp_line);
}

static void lmtp_connected(struct fe_link *link)
{
	fe_link_check_master(link);
	if (link->state == LINK_STARTTLS)
		send_lhlo(lmtp_link_of(link)); /* RFC 3207 section 4.2: the earlier extensions are void */
}

static void lmtp_link_fini(struct fe_link *link)
{
	buffer_fini(&lmtp_link_of(link)->mechanisms);
}

static const struct fe_link_protocol lmtp_protocol = {
	.size = sizeof(struct lmtp_link),
	.service = SERVICE_LMTP,
	.login_ms = FE_LINK_REPLY_MS,
	.silent = "the backend is silent",
	.starttls = "STARTTLS\r\n",
	.auth = "AUTH",
	.quote = "",
	.connected = lmtp_connected,
	.read = lmtp_read,
	.lost = lmtp_lost,
	.fini = lmtp_link_fini,
};

struct lmtp_link *lmtp_link_dial(struct fe_shard *sh, const char *server, const char *address)
{
	return fe_link_dial(&lmtp_protocol, sh, server, address, "");
}

static void message_sent(void *arg)
{
	fe_message_unref(arg);
}

void lmtp_link_write_message(struct lmtp_link *l, struct fe_message *m)
{
	m->refs++;
	conn_write_lent(l->base.conn, buffer_bytes(&m->wire), message_sent, m);
}
