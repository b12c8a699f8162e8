/* site_sql.c - reads the domains, users, aliases and out-of-office replies of a database for `roost import-site`. The
 * default queries fit PostfixAdmin's tables. */
#include <string.h>

#include "address.h"
#include "site_import.h"
#include "sql_client.h"

#define LATEST_REPLY_TIME 253402300799 /* the end of the year 9999 */

#define IN_SERVED_DOMAIN(column) \
	"NOT EXISTS (SELECT 1 FROM domain d WHERE (d.backupmx OR NOT d.active) AND " column \
	" LIKE CONCAT('%@', d.domain))"
#define DOMAIN_QUERY "SELECT domain FROM domain WHERE active AND NOT backupmx AND domain <> 'ALL' ORDER BY 1"
#define USER_QUERY "SELECT username FROM mailbox"
#define ALIAS_QUERY \
	"SELECT address, goto FROM alias WHERE active AND " IN_SERVED_DOMAIN("address") " UNION ALL SELECT CONCAT('@', alias_domain), CONCAT('@', target_domain) FROM alias_domain WHERE active AND " IN_SERVED_DOMAIN( \
		"CONCAT('@', alias_domain)") " ORDER BY 1, 2"
#define VACATION_QUERY(times) "SELECT email, subject, body, " times " FROM vacation WHERE active ORDER BY 1"

static void add_sql_entry(struct site_import *run, struct site_list *list, struct site_origin origin, struct bytes name,
                          struct bytes targets)
{
	struct site_entry *entry = arena_alloc(run->arena, sizeof(*entry));

	*entry = (struct site_entry){ .origin = origin, .name = arena_str(run->arena, bytes_trim(name)) };
	while (targets.n > 0)
		virtual_file_split(bytes_trim(bytes_cut(&targets, '\n')), run->arena, &entry->targets);
	site_list_add(run, list, entry);
}

static bool add_domain_row(struct site_import *run, struct site_origin origin, const struct bytes *row,
                           struct fault *why)
{
	add_sql_entry(run, &run->domains, origin, row[0], BYTES_NONE);
	return true;
}

static bool add_user_row(struct site_import *run, struct site_origin origin, const struct bytes *row, struct fault *why)
{
	(void)map_put(run->old_users, address_key(run->config, bytes_trim(row[0]), run->arena), run);
	return true;
}

static bool add_alias_row(struct site_import *run, struct site_origin origin, const struct bytes *row,
                          struct fault *why)
{
	add_sql_entry(run, &run->entries, origin, row[0], row[1]);
	return true;
}

/* NULL and times before 1970 mean no limit. A fraction is ignored. */
static bool read_reply_time(struct bytes text, uint64_t *seconds_r)
{
	*seconds_r = 0;
	return text.n == 0 || text.p[0] == '-' || bytes_to_u64(bytes_cut(&text, '.'), LATEST_REPLY_TIME, seconds_r);
}

static bool add_reply_row(struct site_import *run, struct site_origin origin, const struct bytes *row,
                          struct fault *why)
{
	struct site_reply *reply = arena_alloc(run->arena, sizeof(*reply));

	*reply = (struct site_reply){ .origin = origin,
		                      .address = arena_str(run->arena, bytes_trim(row[0])),
		                      .subject = arena_str(run->arena, bytes_trim(row[1])),
		                      .text = arena_str(run->arena, row[2]) };
	site_list_add(run, &run->replies, reply);
	return (read_reply_time(row[3], &reply->start) && read_reply_time(row[4], &reply->end)) ||
	       fault_set(why, FAULT_CLIENT, "the start and the end must be seconds since 1970");
}

static const struct site_query {
	const char *option, *postgresql, *mariadb;
	size_t columns;
	bool needs_rows;
	bool (*add_row)(struct site_import *run, struct site_origin origin, const struct bytes *row, struct fault *why);
} site_queries[] = {
	{ "--domain-query", DOMAIN_QUERY, DOMAIN_QUERY, 1, true, add_domain_row },
	{ "--user-query", USER_QUERY, USER_QUERY, 1, false, add_user_row },
	{ "--alias-query", ALIAS_QUERY, ALIAS_QUERY, 2, true, add_alias_row },
	{ "--vacation-query", VACATION_QUERY("EXTRACT(EPOCH FROM activefrom), EXTRACT(EPOCH FROM activeuntil)"),
	  VACATION_QUERY("UNIX_TIMESTAMP(activefrom), UNIX_TIMESTAMP(activeuntil)"), 5, false, add_reply_row },
};

struct site_database {
	const struct config *config;
	const struct sql_client *client;
	void *connection;
	const char *location;
};

static struct site_source *add_sql_source(struct site_import *run, const struct site_database *db,
                                          const struct site_query *q)
{
	struct site_source *source = arena_zalloc(run->arena, sizeof(*source));

	source->id = site_hash(run->arena, bytes_of(arena_printf(run->arena, "%s %s", db->location, q->option)));
	source->is_sql = true;
	source->label = q->option;
	/* It is normal that nobody is out of office. */
	source->has_target = q->add_row == add_reply_row;
	site_list_add(run, &run->sources, source);
	return source;
}

static bool run_site_query(struct site_import *run, const struct site_database *db, const struct site_query *q,
                           struct fault *why)
{
	const bool is_mariadb = strcmp(config_string(db->config, "account_source"), "mariadb") == 0;
	struct sql_statement statement = { .text = args_text(run->args, q->option) };
	struct sql_result result = { .arena = run->arena, .is_bulk = true };
	struct site_origin origin = { .place = "SQL" };

	if (statement.text == NULL)
		statement.text = is_mariadb ? q->mariadb : q->postgresql;
	if (statement.text[0] == '\0')
		return true;
	if (!db->client->run(db->connection, db->config, &statement, &result, why))
		return false;
	if (result.row_count == 0 && q->needs_rows)
		return fault_set(why, FAULT_CLIENT, "the query returns no rows");
	if (result.row_count == 0 && q->add_row == add_user_row)
		site_decide(run, SITE_CHECK, "", q->option, "the query returns no rows");
	if (result.row_count > 0 && result.column_count != q->columns)
		return fault_set(why, FAULT_CLIENT, "the number of columns must be %zu", q->columns);
	origin.source = add_sql_source(run, db, q);
	for (size_t i = 0; i < result.row_count; i++) {
		if (!q->add_row(run, origin, result.rows[i], why))
			return false;
	}
	return true;
}

static bool read_database(struct site_import *run, const struct config *c, struct fault *why)
{
	struct site_database db = { .config = c, .client = sql_client_of(c) };
	bool ok = true;

	if (db.client == NULL)
		return config_fault(
			c, "account_source", why,
			"must be postgresql or mariadb, and this program must be built with its client library");
	if (bytes_of(config_string(c, "account_sql_database")).n == 0)
		return config_fault(c, "account_sql_database", why, "is missing");
	if (!db.client->load(why) || (db.connection = db.client->connect(c, why)) == NULL)
		return fault_context(why, "the database of %s", config_path(c));
	db.location = arena_printf(run->arena, "%s %u %s",
	                           arena_str(run->arena, bytes_of(config_string(c, "account_sql_host"))),
	                           (unsigned)config_number(c, "account_sql_port"),
	                           config_string(c, "account_sql_database"));
	for (size_t i = 0; ok && i < sizeof(site_queries) / sizeof(site_queries[0]); i++)
		ok = run_site_query(run, &db, &site_queries[i], why) ||
		     fault_context(why, "%s", site_queries[i].option);
	db.client->close(db.connection);
	return ok;
}

bool site_read_sql(struct site_import *run, const char *path, struct fault *why)
{
	struct config *c = config_read(path, why);
	const bool ok = c != NULL && read_database(run, c, why);

	config_free(&c);
	return ok;
}
