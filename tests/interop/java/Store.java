import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.ChecksumAlgorithm;
import software.amazon.awssdk.services.s3.model.ChecksumMode;
import software.amazon.awssdk.services.s3.model.NoSuchKeyException;

/** A root in a bucket, on the AWS SDK. */
record Store(S3Client s3, String bucket, String prefix) {
    void put(String name, byte[] bytes) {
        s3.putObject(b -> b.bucket(bucket).key(prefix + "/" + name).checksumAlgorithm(ChecksumAlgorithm.CRC32_C),
            RequestBody.fromBytes(bytes));
    }

    /** Returns null if there is no such object. */
    byte[] get(String name) {
        try {
            return s3.getObjectAsBytes(b -> b.bucket(bucket).key(prefix + "/" + name)
                .checksumMode(ChecksumMode.ENABLED)).asByteArray();
        } catch (NoSuchKeyException e) {
            return null;
        }
    }

    void delete(String name) {
        s3.deleteObject(b -> b.bucket(bucket).key(prefix + "/" + name));
    }
}
