/* move_check.c - the source is asked with XFERCHECK. */
#include "move_check.h"

#include "tree_home.h"

struct misfits {
	struct printer *out;
	size_t refusals;
};

static void print_misfit(void *arg, const struct imap_value *word)
{
	struct misfits *m = arg;
	const bool refuses = imap_value_is(word->next, "REFUSED");
	const struct bytes text = imap_value_text(imap_value_after(word, 2));

	if (!imap_value_is(word, "XFERCHECK") || !(refuses || imap_value_is(word->next, "LOST")))
		return;
	PRINTER_ROW(m->out, cell_bool(refuses), cell_text(text));
	printer_text(m->out, "%s: %.*s\n", refuses ? "in the way" : "left out", BYTES_FMT(text));
	m->refusals += refuses;
}

static bool ask_what_fits(const struct config *config, struct bytes root, struct misfits *m, struct fault *why)
{
	struct tree_home home = { 0 };
	bool ok = tree_home_open(&home, config, root, why);

	if (ok) {
		printer_text(m->out,
		             "new at Cyrus: the EMAILIDs and THREADIDs of messages that did not come from there\n");
		ok = imap_admin_ask(home.asker, "XFERCHECK ?", (struct bytes[]){ buffer_bytes(&home.name) },
		                    print_misfit, m, why);
	}
	tree_home_close(&home);
	return ok;
}

static bool find_kind(const struct config *config, struct bytes server, bool *is_roost, struct fault *why)
{
	struct cluster c;
	const bool ok = cluster_read(config, &c, why) && cluster_check_not_pending(&c, server, why);
	const enum server_kind kind = cluster_server_kind(&c, server);

	cluster_fini(&c);
	*is_roost = kind == SERVER_ROOST;
	return ok &&
	       (kind != SERVER_UNKNOWN || fault_set(why, FAULT_CLIENT, "there is no server %.*s", BYTES_FMT(server)));
}

bool move_check(const struct config *config, struct bytes root, struct bytes server, bool is_all, struct printer *out,
                struct fault *why)
{
	static const struct table_column columns[] = { { .key = "prevents_move" }, { .key = "text" }, { 0 } };
	struct misfits m = { .out = out };
	bool is_roost = false;

	if (!find_kind(config, server, &is_roost, why))
		return !is_all;
	printer_list(out, "findings", columns);
	if (!is_roost && !ask_what_fits(config, root, &m, why))
		return false;
	if (m.refusals > 0)
		return fault_set(why, FAULT_CLIENT, "%.*s cannot move to %.*s as it is", BYTES_FMT(root),
		                 BYTES_FMT(server));
	if (is_all && is_roost)
		printer_text(out, "%.*s is a Roost server: there is nothing to check\n", BYTES_FMT(server));
	else if (is_all)
		printer_text(out, "nothing in %.*s is in the way\n", BYTES_FMT(root));
	return true;
}
