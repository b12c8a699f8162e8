/* dir_claim.c - the options of XJOIN that tell of the partition, to the writer and back. */
#include "dir_claim.h"

#include <stdlib.h>

#include "alloc.h"
#include "dir_rival.h"
#include "log.h"
#include "net_address.h"
#include "option_words.h"

/* An address that means another machine on each. */
static bool is_local(struct bytes address)
{
	return address.n == 0 || net_address_is_loopback(address) || bytes_starts(address, BYTES_LIT("0.0.0.0:")) ||
	       bytes_starts(address, BYTES_LIT("[::]:"));
}

static bool is_shared(const struct services *a, const struct services *b, enum service service)
{
	return !is_local(bytes_of(a->at[service])) && services_same(a, b, service);
}

/* The first of the claimed addresses that M, another member, has as well; empty: none. */
static const char *shared_address(const struct services *claimed, const struct member *m, bool is_partner)
{
	if (is_shared(claimed, &m->node.at, SERVICE_SYNC))
		return claimed->at[SERVICE_SYNC];
	for (size_t i = 0; !is_partner && i < SERVICE_COUNT; i++) {
		if (i != SERVICE_ADMIN && is_shared(claimed, &m->node.at, (enum service)i))
			return claimed->at[i];
	}
	return "";
}

static bool ask_owner(struct dir_session *s, const struct mupdate_line *line, const struct node_line *claim,
                      const struct member *m, bool is_partner)
{
	struct dir_session *older = dir_session_find(s->dir, m->node.session);
	const char *address = older == NULL ? "" : shared_address(&claim->at, m, is_partner);
	char *name;

	if (address[0] == '\0')
		return false;
	name = must_printf("member %s of %s, with the same address %s,", m->node.name, m->node.server, address);
	dir_rival_ask(s, line, dir_join, older, m->node.options, name);
	free(name);
	return true;
}

bool dir_claim_addresses(struct dir_session *s, const struct mupdate_line *line, const struct node_line *claim,
                         const struct member *m)
{
	MAP_EACH (entry, &s->dir->nodes.servers) {
		const struct server *other = entry.value;

		LIST_EACH(at, &other->members)
		{
			const struct member *o = LIST_OBJECT(at, struct member, in_server);

			if (o != m && ask_owner(s, line, claim, o, o->node.server == m->node.server))
				return true;
		}
	}
	return false;
}

bool dir_claim_partition(struct dir_session *s, const struct mupdate_line *line, const struct node_line *claim,
                         const struct server *server)
{
	struct bytes options = claim->options, partition = option_words_find(options, "partition");
	struct dir_change *c;

	if (partition.n == 0 || s->is_checked)
		return false;
	c = change_new(CHANGE_PARTITION);
	c->session = s->id;
	c->server = arena_copy(&c->arena, bytes_of(server->name));
	c->claimed_by = mupdate_line_copy(&c->arena, line);
	c->claim = (struct partition_claim){
		.member = arena_copy(&c->arena, claim->name),
		.partition = arena_copy(&c->arena, partition),
		.replaces = option_words_find(options, "replaces").n > 0,
		.has_waited = option_words_find(options, "waited").n > 0,
		.is_old = option_words_find(options, "old").n > 0,
	};
	(void)bytes_to_u64(claim->epoch, UINT64_MAX, &c->claim.epoch); /* dir_join() has looked at it */
	c->verdict = CLAIM_WAITS;                                      /* if it cannot even be read */
	s->is_claiming = true;
	s->writes++;
	dir_writer_submit(s->dir->writer, c);
	return true;
}

static void refuse(struct dir_session *s, const struct dir_change *c)
{
	struct arena a = { 0 };
	const char *which = c->is_old ? "an older copy of that member's partition"
	                              : "another partition than that member's";
	const char *otherwise =
		c->is_old
			? "If none of them appears within 10 seconds, it takes over with its old data, and newer mail is missing"
			: "If they are lost, restore a backup, or \"roost replace --yes\" continues with this disk";
	const char *text;

	if (c->verdict == CLAIM_REFUSED)
		text = arena_printf(
			&a,
			DIR_TAKEN
			"only member %.*s of %.*s has all that was acknowledged, and this is %s: start it with the right disk, "
			"or restore a backup; \"roost replace\" goes on with what is here",
			BYTES_FMT(c->claim.member), BYTES_FMT(c->server), which);
	else
		text = arena_printf(
			&a,
			"[XWAIT] this is %s, and \"%.*s\" have all that was acknowledged: it joins when another of them serves without "
			"it. %s",
			which, BYTES_FMT(c->term.in_sync), otherwise);
	/* Who waits asks again every second. */
	if (c->verdict == CLAIM_REFUSED || !s->was_told_to_wait)
		log_event(LOG_WARNING, "directory.partition.refused", LOG_BYTES("server", c->server),
		          LOG_BYTES("member", c->claim.member), LOG_STR("peer", conn_peer(s->conn)),
		          LOG_STR("why", text));
	s->was_told_to_wait = true;
	dir_answer(s, c->claimed_by->tag, "NO", text);
	arena_fini(&a);
}

void dir_partition_noted(struct directory *d, const struct dir_change *c)
{
	if (c->is_changed && c->term.epoch > node_table_server(&d->nodes, c->server, true)->epoch)
		dir_term_done(d, c);
}

static void note_refusal(struct directory *d, const struct dir_change *c)
{
	struct server *server = node_table_server(&d->nodes, c->server, false);
	struct member *m = server == NULL ? NULL : server_member(server, c->claim.member, false);
	const bool is_refused = c->verdict != CLAIM_GRANTED && c->verdict != CLAIM_RENEWS;

	if (m != NULL && m->is_refused != is_refused) {
		m->is_refused = is_refused;
		dir_status_changed(d);
	}
}

void dir_partition_decided(struct dir_session *s, const struct dir_change *c)
{
	s->is_claiming = false;
	if (s->is_over)
		return;
	note_refusal(s->dir, c);
	if (c->verdict == CLAIM_RENEWS) {
		dir_answer(s, c->claimed_by->tag, "NO",
		           "[XRENEW] this is an older copy of that member's partition: it needs an id of its own");
		return;
	}
	/* What cannot be written on a full disk keeps no member away: it is compared with the run before. */
	if (c->verdict != CLAIM_GRANTED) {
		refuse(s, c);
		return;
	}
	if (c->is_old)
		log_event(LOG_WARNING, "directory.partition.old", LOG_BYTES("server", c->server),
		          LOG_BYTES("member", c->claim.member), LOG_STR("peer", conn_peer(s->conn)));
	s->is_checked = true;
	s->epoch_on_record = c->term.epoch;
	dir_join(s, c->claimed_by);
}

struct bytes dir_claim_first(struct arena *a, const struct server *server)
{
	struct buffer words = { 0 };

	LIST_EACH(at, &server->members)
	{
		const struct member *m = LIST_OBJECT(at, struct member, in_server);
		struct bytes partition = m->node.session == 0
		                                 ? BYTES_NONE
		                                 : option_words_find(bytes_of(m->node.options), "partition");

		if (partition.n > 0)
			buffer_addf(&words, "%s%s=%.*s", words.n > 0 ? " " : "", m->node.name,
			            BYTES_FMT(partition_noted(partition)));
	}
	return arena_adopt(a, &words);
}
