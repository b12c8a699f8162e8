/* tree_home.c - the directory's list says which servers have the tree. */
#include "tree_home.h"

#include "dav_records.h"
#include "location.h"
#include "names.h"
#include "user_domain.h"

#define HOME_LIST_MS 120000

struct home_search {
	struct bytes root;
	struct buffer server, *not_mail, *collections;
	bool is_spread;
};

bool tree_home_root(const struct config *config, const char *word, bool is_shared, struct buffer *to, struct fault *why)
{
	struct names names = names_of(config, BYTES_NONE, true);

	names.is_utf8 = true;
	return is_shared ? names_to_internal(&names, bytes_of(word), to, why)
	                 : user_job_inbox(config, word, false, to, why);
}

static void note_home(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct home_search *s = arg;

	/* Cyrus keeps a user's scripts in a mailbox, which a move to it makes early. */
	if (!is_active || !names_is_in_tree(name, s->root) || bytes_ends(name, BYTES_LIT(".#sieve")))
		return;
	if (!mailbox_is_mail(acl))
		buffer_addf(dav_holds_resources(acl) ? s->collections : s->not_mail,
		            "left out: %.*s, which is of the type %s\n", BYTES_FMT(name),
		            mailbox_type_name(mailbox_type_of(acl)));
	if (s->server.n == 0)
		buffer_add(&s->server, location_of(location).server);
	s->is_spread = s->is_spread || !location_same_server(buffer_bytes(&s->server), location_of(location).server);
}

static const struct services *home_address(const struct cluster *c, const struct home_search *s)
{
	const struct cluster_node *frontend = cluster_connected_frontend(c);

	if (s->is_spread)
		return frontend != NULL ? &frontend->at : NULL;
	return cluster_connected_master(c, buffer_bytes(&s->server));
}

static bool find_home(struct tree_home *h, const struct config *config, struct home_search *s, struct fault *why)
{
	if (!cluster_list_tree(config, s->root, HOME_LIST_MS, note_home, s, why) ||
	    !cluster_read(config, &h->cluster, why))
		return false;
	if (s->server.n == 0)
		return cluster_confirm_absence(config, s->root, why) &&
		       fault_set(why, FAULT_CLIENT, "there is no mailbox %.*s", BYTES_FMT(s->root));
	h->at = home_address(&h->cluster, s);
	h->top = cluster_connected_master(&h->cluster, buffer_bytes(&s->server));
	if (h->at == NULL && s->is_spread)
		return fault_set(why, FAULT_TRANSIENT, "%.*s is on several servers, and no frontend is connected",
		                 BYTES_FMT(s->root));
	return h->at != NULL ||
	       fault_set(why, FAULT_TRANSIENT, "%.*s is on %.*s, which is down or is not a Roost server",
	                 BYTES_FMT(s->root), BYTES_FMT(buffer_bytes(&s->server)));
}

bool tree_home_open(struct tree_home *h, const struct config *config, struct bytes root, struct fault *why)
{
	struct names names = names_of(config, BYTES_NONE, true);
	struct home_search s = { .root = root, .not_mail = &h->not_mail, .collections = &h->collections };
	bool ok = find_home(h, config, &s, why) && (h->asker = imap_admin_open(config, h->at, &names, why)) != NULL;

	if (ok) {
		h->separator = names.sep;
		names_to_external(&names, root, &h->name);
	}
	buffer_fini(&s.server);
	return ok;
}

void tree_home_close(struct tree_home *h)
{
	imap_client_free(&h->asker);
	cluster_fini(&h->cluster);
	buffer_fini(&h->name);
	buffer_fini(&h->not_mail);
	buffer_fini(&h->collections);
}
