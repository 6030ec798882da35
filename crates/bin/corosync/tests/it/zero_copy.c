/* Uses the zero-copy calls of libcpg, and then sends requests that libcpg never would. */
#include <corosync/cpg.h>
#include <fcntl.h>
#include <glob.h>
#include <qb/qbipcc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define CHECK(condition) \
	do { \
		if (!(condition)) { \
			printf("line %d: %s\n", __LINE__, #condition); \
			exit(1); \
		} \
	} while (0)
#define PATH "/dev/shm/corosync_zerocopy-abc123"

static const void *expected;
static size_t expected_len;
static int deliveries;

static void delivered(cpg_handle_t h, const struct cpg_name *g, uint32_t n, uint32_t p, void *m, size_t l)
{
	(void)h, (void)g, (void)n, (void)p;
	CHECK(l == expected_len && memcmp(m, expected, l) == 0);
	deliveries++;
}

static int no_files_left(void)
{
	glob_t found;
	return glob("/dev/shm/corosync_zerocopy-*", 0, NULL, &found) == GLOB_NOMATCH;
}

static cs_error_t multicast(cpg_handle_t handle, void *buffer, size_t len)
{
	cs_error_t error;
	while ((error = cpg_zcb_mcast_joined(handle, CPG_TYPE_AGREED, buffer, len)) == CS_ERR_TRY_AGAIN)
		usleep(1000);
	return error;
}

static void library_calls(void)
{
	static const size_t lengths[] = { 0, 1, 5000, 300000 };
	cpg_callbacks_t callbacks = { .cpg_deliver_fn = delivered };
	struct cpg_name group = { .length = 1, .value = "g" };
	cpg_handle_t handle;
	void *buffer;
	CHECK(cpg_initialize(&handle, &callbacks) == CS_OK);
	CHECK(cpg_zcb_alloc(handle, 300000, &buffer) == CS_OK);
	CHECK(no_files_left());
	CHECK(multicast(handle, buffer, 1) == CS_ERR_NOT_EXIST);
	CHECK(cpg_join(handle, &group) == CS_OK);
	for (int i = 0; i < 4; i++) {
		for (size_t at = 0; at < lengths[i]; at++)
			((unsigned char *)buffer)[at] = at % 251 + i;
		expected = buffer;
		expected_len = lengths[i];
		CHECK(multicast(handle, buffer, lengths[i]) == CS_OK);
		while (deliveries <= i)
			CHECK(cpg_dispatch(handle, CS_DISPATCH_ONE) == CS_OK);
	}
	CHECK(cpg_zcb_free(handle, buffer) == CS_OK);
	CHECK(cpg_finalize(handle) == CS_OK);
}

static qb_ipcc_connection_t *connection;

static int request(int id, uint64_t number, const void *more, size_t len)
{
	struct {
		struct qb_ipc_request_header header;
		uint64_t number;
		char more[128];
	} message = { .header = { .id = id, .size = sizeof(message) }, .number = number };
	struct iovec part = { .iov_base = &message, .iov_len = sizeof(message) };
	struct qb_ipc_response_header response;
	memcpy(message.more, more, len);
	CHECK(qb_ipcc_sendv_recv(connection, &part, 1, &response, sizeof(response), 10000) > 0);
	return response.error;
}

static int alloc(const char *path)
{
	return request(9, 4096, path, strlen(path));
}

static int create(const char *path, off_t len)
{
	int fd = open(path, O_RDWR | O_CREAT | O_EXCL, 0600);
	CHECK(fd >= 0 && ftruncate(fd, len) == 0);
	return fd;
}

/* None of these files may be written or removed. */
static void wrong_files(void)
{
	uint64_t handle;
	int fd = create("/dev/shm/other", 4096);
	CHECK(alloc("/dev/shm/other") == CS_ERR_INVALID_PARAM);
	CHECK(mkdir("/dev/shm/corosync_zerocopy-folder", 0700) == 0);
	CHECK(alloc("/dev/shm/corosync_zerocopy-folder/../other") == CS_ERR_INVALID_PARAM);
	CHECK(rmdir("/dev/shm/corosync_zerocopy-folder") == 0);
	CHECK(symlink("/dev/shm/other", PATH) == 0 && alloc(PATH) != CS_OK && unlink(PATH) == 0);
	CHECK(link("/dev/shm/other", PATH) == 0 && alloc(PATH) == CS_ERR_ACCESS && unlink(PATH) == 0);
	CHECK(mkfifo(PATH, 0600) == 0 && alloc(PATH) == CS_ERR_ACCESS && unlink(PATH) == 0);
	CHECK(rename("/dev/shm/other", PATH) == 0 && fchown(fd, 65534, 65534) == 0);
	CHECK(alloc(PATH) == CS_ERR_ACCESS && unlink(PATH) == 0);
	CHECK(pread(fd, &handle, 8, 8) == 8 && handle == 0);
}

static void damaged_buffers(void)
{
	uint64_t handle;
	uint32_t len = 2 << 20;
	int fd = create(PATH, 4096);
	CHECK(alloc(PATH) == CS_OK && pread(fd, &handle, 8, 8) == 8);
	CHECK(request(11, handle + 1, "", 0) == CS_ERR_BAD_HANDLE);
	CHECK(pwrite(fd, &len, 4, 48) == 4 && request(11, handle, "", 0) == CS_ERR_TOO_BIG);
	len = 4096;
	CHECK(pwrite(fd, &len, 4, 48) == 4 && request(11, handle, "", 0) == CS_ERR_INVALID_PARAM);
	CHECK(ftruncate(fd, 0) == 0 && request(11, handle, "", 0) == CS_ERR_INVALID_PARAM);
	CHECK(request(10, 4096, &handle, 8) == CS_OK);
	CHECK(request(11, handle, "", 0) == CS_ERR_BAD_HANDLE);
}

static void limits(void)
{
	int buffers = 0, status;
	close(create(PATH, (off_t)3 << 30));
	CHECK(alloc(PATH) == CS_ERR_NO_RESOURCES);
	do {
		close(create(PATH, 4096));
		status = alloc(PATH);
	} while (status == CS_OK && ++buffers <= 1024);
	CHECK(status == CS_ERR_NO_RESOURCES && buffers >= 256);
	CHECK(no_files_left());
}

int main(int argc, char **argv)
{
	alarm(30);
	library_calls();
	if (argc > 1 && strcmp(argv[1], "bad-requests") == 0) {
		connection = qb_ipcc_connect("cpg", 8192);
		CHECK(connection != NULL);
		wrong_files();
		damaged_buffers();
		limits();
		qb_ipcc_disconnect(connection);
	}
	puts("ok");
	return 0;
}
