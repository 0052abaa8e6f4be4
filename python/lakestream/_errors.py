"""One exception class for each of the library's status codes."""

from ._types import Span


class Error(Exception):
    """The base of Lakestream's errors. Unless it is an IndeterminateError, the operation changed nothing."""


class IndeterminateError(Error):
    """The change may have been made. Repeating an append may duplicate it; other changes are safe to repeat."""


class PartialAppendError(IndeterminateError):
    """`append_many` failed after it had stored some records: in each partition, the first ones, without a gap.

    `stored` lists them, and `__cause__` is the failure. If that is an IndeterminateError, more may be stored.
    """

    stored: list[Span]


class NotFoundError(Error):
    """The deployment, stream or partition does not exist."""


class AlreadyExistsError(Error):
    """A stream of that name exists."""


class PreconditionFailedError(Error):
    """The catalog or cursor is closed, or records were trimmed before they could be read."""


class FencedError(Error):
    """The stream was dropped, or the cursor has been opened again."""


class UnavailableError(Error):
    """A store cannot be reached. A retry may succeed."""


class CorruptError(Error):
    """Stored data is damaged."""


class InvalidArgumentError(Error, ValueError):
    """An argument or the configuration is invalid."""


class ResourceExhaustedError(Error):
    """A disk is full, or a limit was reached."""


class CancelledError(Error):
    """The catalog was closed during the operation."""


class DeadlineExceededError(Error):
    """A store did not respond in time."""


class UnimplementedError(Error):
    """The data needs a later release, or a library is missing."""


class InternalError(Error):
    """A defect in Lakestream."""


class PermissionDeniedError(Error):
    """The catalog is read-only, or a store refused the credentials."""


class ForkError(Error):
    """The object was opened before `fork()`. A child process must open the deployment itself."""


BY_CODE: dict[str, type[Error]] = {
    "not_found": NotFoundError,
    "already_exists": AlreadyExistsError,
    "precondition_failed": PreconditionFailedError,
    "fenced": FencedError,
    "unavailable": UnavailableError,
    "indeterminate": IndeterminateError,
    "corrupt": CorruptError,
    "invalid_argument": InvalidArgumentError,
    "resource_exhausted": ResourceExhaustedError,
    "cancelled": CancelledError,
    "deadline_exceeded": DeadlineExceededError,
    "unimplemented": UnimplementedError,
    "internal": InternalError,
    "permission_denied": PermissionDeniedError,
    "fork": ForkError,
}
