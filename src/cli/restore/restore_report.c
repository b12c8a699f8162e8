/* restore_report.c - text is printed as the restore proceeds. In JSON, the totals and notes follow the mailboxes. */
#include "arena_grow.h"
#include "restore_private.h"

void restore_report_mailbox(struct restoring *r, const struct mailbox *box, bool is_new, size_t added)
{
	static const struct table_column columns[] = {
		{ .key = "name" }, { .key = "created" }, { .key = "added" }, { .key = "messages" }, { 0 },
	};

	if (r->report.mailboxes++ == 0)
		printer_list(r->out, "mailboxes", columns);
	PRINTER_ROW(r->out, cell_text(box->name), cell_bool(is_new), cell_number(added), cell_number(box->exists));
}

void restore_note(struct restoring *r, struct bytes mailbox, const char *text)
{
	struct restore_report *report = &r->report;
	struct arena *a = &r->id.arena;

	printer_text(r->out, "%.*s: %s\n", BYTES_FMT(mailbox), text);
	report->notes = arena_grow(a, report->notes, report->note_count, &report->note_cap, sizeof(*report->notes));
	report->notes[report->note_count++] = (struct restore_note){ arena_copy(a, mailbox),
		                                                     arena_str(a, bytes_of(text)) };
}

void restore_report_end(struct restoring *r)
{
	static const struct table_column columns[] = { { .key = "mailbox" }, { .key = "text" }, { 0 } };
	const struct restore_report *report = &r->report;

	if (report->mailboxes == 0)
		return;
	printer_field(r->out, "from", cell_text(r->id.from));
	printer_field(r->out, "to", cell_text(r->id.to));
	printer_field(r->out, "scripts", cell_number(report->scripts));
	printer_field(r->out, "quotas", cell_number(report->quotas));
	printer_field(r->out, "subscriptions", cell_number(report->subscriptions));
	printer_field(r->out, "rights", cell_number(report->rights));
	printer_field(r->out, "server_entries", cell_number(report->server_entries));
	printer_list(r->out, "notes", columns);
	for (size_t i = 0; i < report->note_count; i++)
		PRINTER_ROW(r->out, cell_text(report->notes[i].mailbox), cell_str(report->notes[i].text));
}
