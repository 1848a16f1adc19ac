package metaq.matrix;

import jakarta.persistence.Entity;
import jakarta.persistence.Id;
import jakarta.persistence.Table;
import org.apache.ibatis.annotations.Insert;

/** A row of the application's own work. */
@Entity
@Table(name = "effect")
public class Effect {
    @Id
    String id;
    int trace;
    String label;

    interface Mapper {
        @Insert("INSERT INTO effect VALUES (#{id}, #{trace}, #{label})")
        void insert(Effect effect);
    }
}
