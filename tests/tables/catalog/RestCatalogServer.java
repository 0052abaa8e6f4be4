import com.fasterxml.jackson.annotation.JsonAutoDetect;
import com.fasterxml.jackson.annotation.PropertyAccessor;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.PropertyNamingStrategies;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import org.apache.iceberg.catalog.Namespace;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.exceptions.AlreadyExistsException;
import org.apache.iceberg.exceptions.CommitFailedException;
import org.apache.iceberg.exceptions.NoSuchNamespaceException;
import org.apache.iceberg.exceptions.NoSuchTableException;
import org.apache.iceberg.inmemory.InMemoryCatalog;
import org.apache.iceberg.rest.CatalogHandlers;
import org.apache.iceberg.rest.RESTCatalogProperties;
import org.apache.iceberg.rest.RESTSerializers;
import org.apache.iceberg.rest.requests.CreateNamespaceRequest;
import org.apache.iceberg.rest.requests.CreateTableRequest;
import org.apache.iceberg.rest.requests.RenameTableRequest;
import org.apache.iceberg.rest.requests.UpdateTableRequest;

/**
 * Apache Iceberg's in-memory catalog and commit rules behind a small HTTP server. It prints its port and runs until
 * its input ends. It requires a bearer token, and grants one to the client "id" with the secret "s3cret&".
 */
public class RestCatalogServer {
  private static final String TOKEN = "open-sesame";
  private static final InMemoryCatalog CATALOG = new InMemoryCatalog();
  private static final ObjectMapper JSON = new ObjectMapper();

  public static void main(String[] arguments) throws IOException {
    JSON.setVisibility(PropertyAccessor.FIELD, JsonAutoDetect.Visibility.ANY);
    JSON.configure(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES, false);
    JSON.setPropertyNamingStrategy(PropertyNamingStrategies.KEBAB_CASE);
    RESTSerializers.registerAll(JSON);
    CATALOG.initialize("test", Map.of());
    HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    server.createContext("/", RestCatalogServer::serve);
    server.start();
    System.out.println(server.getAddress().getPort());
    System.in.readAllBytes();
    System.exit(0);
  }

  private static void serve(HttpExchange exchange) throws IOException {
    int status = 200;
    Object response;
    try {
      response = route(exchange, exchange.getRequestBody().readAllBytes());
    } catch (RuntimeException | IOException error) {
      status = statusOf(error);
      String type = error.getClass().getSimpleName();
      response = Map.of("error", Map.of("message", String.valueOf(error.getMessage()), "type", type, "code", status));
    }
    byte[] body = response == null ? new byte[0] : JSON.writeValueAsBytes(response);
    exchange.getResponseHeaders().set("Content-Type", "application/json");
    exchange.sendResponseHeaders(response == null ? 204 : status, response == null ? -1 : body.length);
    exchange.getResponseBody().write(body);
    exchange.close();
  }

  private static int statusOf(Exception error) {
    if (error instanceof SecurityException) return 401;
    if (error instanceof NoSuchTableException || error instanceof NoSuchNamespaceException) return 404;
    return error instanceof AlreadyExistsException || error instanceof CommitFailedException ? 409 : 400;
  }

  private static Object route(HttpExchange exchange, byte[] body) throws IOException {
    String path = exchange.getRequestURI().getRawPath();
    if (path.equals("/v1/oauth/tokens")) {
      if (!new String(body, StandardCharsets.UTF_8).contains("client_id=id&client_secret=s3cret%26&")) {
        throw new SecurityException("wrong credentials");
      }
      return Map.of("access_token", TOKEN, "token_type", "bearer");
    }
    if (!("Bearer " + TOKEN).equals(exchange.getRequestHeaders().getFirst("Authorization"))) {
      throw new SecurityException("wrong token");
    }
    if (path.equals("/v1/config")) return Map.of("defaults", Map.of(), "overrides", Map.of("prefix", "main"));
    if (path.equals("/v1/main/tables/rename")) {
      CatalogHandlers.renameTable(CATALOG, JSON.readValue(body, RenameTableRequest.class));
      return null;
    }
    if (!path.startsWith("/v1/main/namespaces")) throw new IllegalArgumentException(path);
    String[] parts = URLDecoder.decode(path, StandardCharsets.UTF_8).split("/");
    if (parts.length == 4) {
      return CatalogHandlers.createNamespace(CATALOG, JSON.readValue(body, CreateNamespaceRequest.class));
    }
    Namespace namespace = Namespace.of(parts[4].split("\u001f"));
    String method = exchange.getRequestMethod();
    if (parts.length == 5) return CatalogHandlers.loadNamespace(CATALOG, namespace);
    if (parts.length == 6) {
      if (method.equals("GET")) return CatalogHandlers.listTables(CATALOG, namespace);
      return CatalogHandlers.createTable(CATALOG, namespace, JSON.readValue(body, CreateTableRequest.class));
    }
    TableIdentifier table = TableIdentifier.of(namespace, parts[6]);
    if (parts.length > 7) return null;
    switch (method) {
      case "POST":
        return CatalogHandlers.updateTable(CATALOG, table, JSON.readValue(body, UpdateTableRequest.class));
      case "DELETE":
        CatalogHandlers.dropTable(CATALOG, table);
        return null;
      default:
        Object loaded = CatalogHandlers.loadTable(CATALOG, table, RESTCatalogProperties.SnapshotMode.ALL);
        return method.equals("HEAD") ? null : loaded;
    }
  }
}
