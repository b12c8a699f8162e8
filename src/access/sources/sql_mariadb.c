/* sql_mariadb.c - the client for MariaDB and MySQL, with Connector/C's prepared statements. */
#include <errmsg.h>
#include <mysql.h>
#include <mysqld_error.h>
#include <string.h>

#include "library.h"
#include "sql_client.h"

#define SHORT_VALUE 512 /* bytes; a longer value is fetched separately */

/* clang-format off */
#define MARIADB_FUNCTIONS(F) \
	F(mysql_close) F(mysql_error) F(mysql_init) F(mysql_options) F(mysql_real_connect) F(mysql_server_init) \
	F(mysql_stmt_bind_param) F(mysql_stmt_bind_result) F(mysql_stmt_close) F(mysql_stmt_errno) F(mysql_stmt_error) \
	F(mysql_stmt_execute) F(mysql_stmt_fetch) F(mysql_stmt_fetch_column) F(mysql_stmt_field_count) \
	F(mysql_stmt_init) F(mysql_stmt_param_count) F(mysql_stmt_prepare) F(mariadb_stmt_fetch_fields)
/* clang-format on */
#define MARIADB_SYMBOL(name) { #name, &maria.name },

static struct {
	MARIADB_FUNCTIONS(LIBRARY_POINTER)
} maria;

struct row_buffers {
	MYSQL_BIND binds[SQL_MAX_COLUMNS];
	unsigned long lengths[SQL_MAX_COLUMNS];
	my_bool is_null[SQL_MAX_COLUMNS];
};

static bool load_connector(struct fault *why)
{
	static const struct library_symbol symbols[] = { MARIADB_FUNCTIONS(MARIADB_SYMBOL){ 0 } };
	static struct library library = { .file = "libmariadb.so.3", .package = "libmariadb3", .symbols = symbols };

	return library_load(&library, why) && (maria.mysql_server_init(0, NULL, NULL) == 0 ||
	                                       fault_set(why, FAULT_OPERATOR, "cannot initialize libmariadb"));
}

static bool set_mariadb_options(MYSQL *db, const struct config *c)
{
	const unsigned timeout = (unsigned)config_number(c, "account_sql_timeout"), off = 0;
	const char *ca = config_string(c, "account_sql_ca_file");
	const my_bool on = 1;

	return maria.mysql_options(db, MYSQL_OPT_CONNECT_TIMEOUT, &timeout) == 0 &&
	       maria.mysql_options(db, MYSQL_OPT_READ_TIMEOUT, &timeout) == 0 &&
	       maria.mysql_options(db, MYSQL_OPT_WRITE_TIMEOUT, &timeout) == 0 &&
	       maria.mysql_options(db, MYSQL_OPT_LOCAL_INFILE, &off) == 0 &&
	       maria.mysql_options(db, MYSQL_SET_CHARSET_NAME, "utf8mb4") == 0 &&
	       /* A server whose default is not to commit would show the same snapshot for ever. */
	       maria.mysql_options(db, MYSQL_INIT_COMMAND, "SET autocommit = 1") == 0 &&
	       (ca == NULL || (maria.mysql_options(db, MYSQL_OPT_SSL_CA, ca) == 0 &&
	                       maria.mysql_options(db, MYSQL_OPT_SSL_ENFORCE, &on) == 0 &&
	                       maria.mysql_options(db, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &on) == 0));
}

static void *connect_mariadb(const struct config *c, struct fault *why)
{
	const char *host = config_string(c, "account_sql_host");
	const bool is_socket = host != NULL && host[0] == '/';
	MYSQL *db = maria.mysql_init(NULL);

	if (db != NULL && set_mariadb_options(db, c) &&
	    maria.mysql_real_connect(db, is_socket ? NULL : host, config_string(c, "account_sql_user"),
	                             config_string(c, "account_sql_password"), config_string(c, "account_sql_database"),
	                             (unsigned)config_number(c, "account_sql_port"), is_socket ? host : NULL,
	                             0) != NULL)
		return db;
	(void)fault_set(why, FAULT_TRANSIENT, "%s", db == NULL ? "out of memory" : maria.mysql_error(db));
	maria.mysql_close(db);
	return NULL;
}

static void close_mariadb(void *db)
{
	maria.mysql_close(db);
}

static bool fail_statement(MYSQL_STMT *st, struct fault *why)
{
	const unsigned error = maria.mysql_stmt_errno(st);
	const bool is_lost = (error >= CR_MIN_ERROR && error <= CR_MAX_ERROR) || error == ER_SERVER_SHUTDOWN ||
	                     error == ER_CONNECTION_KILLED;

	return fault_set(why, is_lost ? FAULT_TRANSIENT : FAULT_OPERATOR, "%s", maria.mysql_stmt_error(st));
}

/* A column's character set lacks a character of the name, so no row has that name. */
static bool is_unstorable_name(MYSQL_STMT *st, const struct sql_statement *s)
{
	const unsigned error = maria.mysql_stmt_errno(st);

	return !sql_parameters_are_ascii(s) &&
	       (error == ER_CANT_AGGREGATE_2COLLATIONS || error == ER_CANT_AGGREGATE_3COLLATIONS ||
	        error == ER_CANT_AGGREGATE_NCOLLATIONS);
}

static bool copy_mariadb_row(MYSQL_STMT *st, const struct row_buffers *b, struct sql_result *r, struct fault *why)
{
	if (!sql_result_add_row(r, why))
		return false;
	for (unsigned i = 0; i < r->column_count; i++) {
		const unsigned long n = b->is_null[i] ? 0 : b->lengths[i];
		MYSQL_BIND whole = { .buffer_type = MYSQL_TYPE_STRING,
			             .buffer = sql_result_add_value(r, i, n, why),
			             .buffer_length = n + 1 };

		if (whole.buffer == NULL)
			return false;
		if (n < SHORT_VALUE)
			memcpy(whole.buffer, b->binds[i].buffer, n);
		else if (maria.mysql_stmt_fetch_column(st, &whole, i, 0) != 0)
			return fail_statement(st, why);
	}
	return true;
}

static bool fetch_rows(MYSQL_STMT *st, struct sql_result *r, struct fault *why)
{
	const MYSQL_FIELD *fields = maria.mariadb_stmt_fetch_fields(st);
	struct row_buffers *b = arena_zalloc(r->arena, sizeof(*b));
	int rc;

	for (unsigned i = 0; i < maria.mysql_stmt_field_count(st); i++) {
		if (!sql_result_add_column(r, fields[i].name, why))
			return false;
		b->binds[i] = (MYSQL_BIND){ .buffer_type = MYSQL_TYPE_STRING,
			                    .buffer = arena_alloc(r->arena, SHORT_VALUE),
			                    .buffer_length = SHORT_VALUE,
			                    .length = &b->lengths[i],
			                    .is_null = &b->is_null[i] };
	}
	if (r->column_count == 0)
		return fault_set(why, FAULT_OPERATOR, "the statement is not a query");
	if (maria.mysql_stmt_bind_result(st, b->binds) != 0)
		return fail_statement(st, why);
	while ((rc = maria.mysql_stmt_fetch(st)) == 0 || rc == MYSQL_DATA_TRUNCATED) {
		if (!copy_mariadb_row(st, b, r, why))
			return false;
	}
	return rc == MYSQL_NO_DATA || fail_statement(st, why);
}

static bool run_statement(MYSQL_STMT *st, const struct sql_statement *s, struct sql_result *r, struct fault *why)
{
	MYSQL_BIND binds[SQL_MAX_PARAMETERS] = { 0 };

	for (unsigned i = 0; i < s->count; i++)
		binds[i] = (MYSQL_BIND){ .buffer_type = MYSQL_TYPE_STRING,
			                 .buffer = (void *)(uintptr_t)s->parameters[i],
			                 .buffer_length = strlen(s->parameters[i]) };
	if (maria.mysql_stmt_prepare(st, s->text, strlen(s->text)) != 0)
		return fail_statement(st, why);
	if (maria.mysql_stmt_param_count(st) != s->count)
		return fault_set(why, FAULT_OPERATOR, "the query has a question mark, or a placeholder in a comment");
	if ((s->count > 0 && maria.mysql_stmt_bind_param(st, binds) != 0) || maria.mysql_stmt_execute(st) != 0)
		return is_unstorable_name(st, s) || fail_statement(st, why);
	return fetch_rows(st, r, why);
}

static bool run_mariadb(void *db, const struct config *c, const struct sql_statement *s, struct sql_result *r,
                        struct fault *why)
{
	MYSQL_STMT *st = maria.mysql_stmt_init(db);
	bool ok;

	(void)c;
	if (st == NULL)
		return fault_set(why, FAULT_TRANSIENT, "%s", maria.mysql_error(db));
	ok = run_statement(st, s, r, why);
	(void)maria.mysql_stmt_close(st);
	return ok;
}

const struct sql_client sql_mariadb = {
	.load = load_connector,
	.connect = connect_mariadb,
	.run = run_mariadb,
	.close = close_mariadb,
};
