/* api_message.h - the request that a frontend sends to a worker of the API, and the worker's response. Both run the
 * same executable, so the format may change freely. Pure. */
#ifndef ROOST_HTTP_API_MESSAGE_H
#define ROOST_HTTP_API_MESSAGE_H

#include "buffer.h"

#define API_PREFIX "/api/v1"
#define API_MAX_RESPONSE (64u << 20)
/* The body of a POST to a path with this end may be a file, which is read only after the caller is known. */
#define API_UPLOAD_SUFFIX "/import"
#define API_MAX_UPLOAD (64u << 20)
#define API_FACTORS_PATH "/login/factors"

/* The frontend starts `roost api-workers` with a datagram socket as its standard input. For each request it sends one
 * socket, with a text that is one of these letters, 1 or 0 for fair_load_is_contested(), and the caller's name. */
#define API_SPAWNER_COMMAND "api-workers"
#define API_ADMIN_PORT "A"
#define API_USER_PORT "U"

enum api_field {
	API_FIELD_CONFIG_PATH,
	API_FIELD_CONFIG,     /* config_pack() */
	API_FIELD_PORT,       /* API_ADMIN_PORT or API_USER_PORT */
	API_FIELD_CALLER,     /* empty if nobody is authenticated */
	API_FIELD_TOKEN,      /* its id, if the caller has sent a token */
	API_FIELD_SESSION,    /* the time of its login, if the caller has sent a cookie */
	API_FIELD_CONFIRM_BY, /* "password" or "provider", if that session is not confirmed; also in a refusal for that
	                       */
	API_FIELD_MUST_ENROL, /* not empty if the caller may only add a second factor */
	API_FIELD_NEW_FACTOR, /* the id for a factor that this request adds */
	API_FIELD_TICKET,     /* the result of a login that yields no cookie */
	API_FIELD_IS_CURRENT, /* not empty if the frontend's copy of the registry is current */
	API_FIELD_HAS_MISSED_BARRIER,  /* not empty if the directory has not answered in time */
	API_FIELD_HAS_AWAITED_SERVERS, /* not empty if a server has yet to report to the directory */
	API_FIELD_CREDENTIAL,          /* with a cookie, the name of its kind of credential */
	API_FIELD_CREDENTIAL_ID,
	API_FIELD_DOWN_SERVERS, /* locations_list_down() */
	API_FIELD_ADDRESS,
	API_FIELD_METHOD,
	API_FIELD_PATH, /* after API_PREFIX, and still encoded */
	API_FIELD_QUERY,
	API_FIELD_IDEMPOTENCY_KEY,
	API_FIELD_STATUS,  /* from here on, of the response */
	API_FIELD_PROBLEM, /* the detail of an error, which then has no body */
	API_FIELD_LOCATION,
	API_FIELD_ALLOW,
	API_FIELD_REPLAYED,
	API_FIELD_WARNING,      /* why the response may not hold at every frontend */
	API_FIELD_CONTENT_TYPE, /* from here on, of both; in a response, only for a file */
	API_FIELD_BODY,
	API_FIELD_COUNT
};

/* It borrows its fields. */
struct api_message {
	struct bytes at[API_FIELD_COUNT];
};

void api_message_write(const struct api_message *m, struct buffer *to);
/* The number of bytes that IN must have before it can be read, as far as IN shows. */
size_t api_message_size(struct bytes in);
/* False if IN is incomplete or malformed. */
bool api_message_read(struct bytes in, struct api_message *m_r);

#endif
