/* move_check.c - the source is asked with XFERCHECK. */
#include "move_check.h"

#include "imap_lex.h"
#include "imap_writer.h"
#include "tree_home.h"

struct misfits {
	struct printer *out;
	size_t refusals;
};

static void print_misfit(void *arg, struct bytes line)
{
	struct misfits *m = arg;
	struct cursor c = cursor_of(line);
	const bool refuses = cursor_take_nocase(&c, BYTES_LIT("* XFERCHECK REFUSED "));
	struct arena a = { 0 };
	struct bytes text;
	struct fault why;

	if ((refuses || cursor_take_nocase(&c, BYTES_LIT("* XFERCHECK LOST "))) &&
	    imap_take_string(&c, &a, &text, &why)) {
		PRINTER_ROW(m->out, cell_bool(refuses), cell_text(text));
		printer_text(m->out, "%s: %.*s\n", refuses ? "in the way" : "left out", BYTES_FMT(text));
	}
	m->refusals += refuses;
	arena_fini(&a);
}

static bool ask_what_fits(const struct config *config, struct bytes root, struct misfits *m, struct fault *why)
{
	struct tree_home home = { 0 };
	struct buffer command = { 0 };
	bool ok = tree_home_open(&home, config, root, why);

	if (ok) {
		printer_text(m->out,
		             "new at Cyrus: the EMAILIDs and THREADIDs of messages that did not come from there\n");
		buffer_add_str(&command, "XFERCHECK ");
		imap_write_string(&command, buffer_bytes(&home.name), true);
		ok = imap_client_run(home.asker, buffer_bytes(&command), print_misfit, m, why);
	}
	buffer_fini(&command);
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
