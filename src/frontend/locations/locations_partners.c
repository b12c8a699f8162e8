/* locations_partners.c - finds the members that could replace a master, and sends complaints about it. */
#include "complaint_line.h"
#include "locations_private.h"
#include "words.h"

static const struct where *find_partner(const struct known_server *s, size_t n, struct bytes *name_r, size_t *count_r)
{
	struct bytes rest = bytes_of(s->in_sync);

	for (*count_r = 0; words_next(&rest, name_r);) {
		const struct where *w = map_get(&s->members, *name_r);

		if (w != NULL && w->is_up && !bytes_equal_str(*name_r, s->master) && (*count_r)++ == n)
			return w;
	}
	return NULL;
}

bool locations_partner(struct locations *p, const char *server, size_t turn, char member_r[LOCATIONS_SERVER_MAX],
                       struct services *at_r)
{
	const struct known_server *s;
	const struct where *w = NULL;
	struct bytes name;
	size_t count = 0;

	(void)pthread_mutex_lock(&p->lock);
	s = locations_server_of(p, bytes_of(server), false);
	if (s != NULL && (w = find_partner(s, turn, &name, &count)) == NULL && count > 0)
		w = find_partner(s, turn % count, &name, &count);
	if (w != NULL) {
		locations_copy_text(member_r, LOCATIONS_SERVER_MAX, name);
		*at_r = w->at;
	}
	(void)pthread_mutex_unlock(&p->lock);
	return w != NULL;
}

bool locations_complain(struct locations *p, const char *server, const struct complaint *c)
{
	char address[LOCATIONS_ADDRESS_MAX];
	struct bytes args[COMPLAINT_ARGS];
	struct arena arena = { 0 };
	uint64_t epoch;
	unsigned level;
	bool is_sent;

	if (p->client == NULL || p->part != LOCATIONS_ONLY)
		return false;
	level = mupdate_client_level(p->client);
	if (level < (c->stance == STANCE_COMPLAINS ? MUPDATE_LEVEL_COMPLAINTS : MUPDATE_LEVEL_VOTES))
		return false;
	(void)locations_master(p, server, SERVICE_IMAP, address, &epoch);
	args[0] = bytes_of(server);
	args[1] = bytes_of(arena_printf(&arena, "%llu", (unsigned long long)epoch));
	args[2] = c->partner;
	args[3] = complaint_detail(c);
	args[4] = bytes_of(arena_printf(&arena, "%llu", (unsigned long long)c->kinds));
	args[5] = bytes_of(arena_printf(&arena, "%llu", (unsigned long long)c->age_ms));
	is_sent = mupdate_client_send(p->client, complaint_word(c), args,
	                              level >= MUPDATE_LEVEL_VOTES ? COMPLAINT_ARGS : COMPLAINT_RELEASED_ARGS, NULL,
	                              NULL, NULL);
	arena_fini(&arena);
	return is_sent;
}
