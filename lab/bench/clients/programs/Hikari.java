import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Scanner;

/** The client with MariaDB Connector/J and HikariCP; session.go describes its input and output. */
public class Hikari {
    public static void main(String[] args) {
        var env = System.getenv();
        var pool = new HikariDataSource();
        pool.setJdbcUrl(String.format("jdbc:mariadb://%s:%s/%s?useServerPrepStmts=true&allowPublicKeyRetrieval=true",
                env.get("DB_HOST"), env.get("DB_PORT"), env.get("DB_NAME")));
        pool.setUsername(env.get("DB_USER"));
        pool.setPassword(env.get("DB_PASSWORD"));
        pool.setMaximumPoolSize(1);
        pool.setMaxLifetime(0);

        Connection previous = null;
        for (var in = new Scanner(System.in); in.hasNextLine(); ) {
            long attempt = Long.parseLong(in.nextLine());
            try (var db = pool.getConnection()) {
                // The pool tests an idle connection and replaces it silently, which would hide a lost session.
                var current = db.unwrap(Connection.class);
                if (previous != null && previous != current) {
                    throw new SQLException("the pool replaced a lost connection");
                }
                previous = current;
                db.setAutoCommit(false);
                try (var insert = db.prepareStatement("INSERT INTO attempts (attempt) VALUES (?)")) {
                    insert.setLong(1, attempt);
                    insert.executeUpdate();
                }
                System.out.println("commit");
                db.commit();
            } catch (SQLException e) {
                if (e.getErrorCode() == 1213) {
                    System.out.println("deadlock");
                    continue;
                }
                previous = null;
                System.out.println("error " + e.getMessage());
                continue;
            }
            System.out.println("ok");
        }
    }
}
